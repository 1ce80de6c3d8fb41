"""Servers outside a cluster: containers, machines over ssh, and processes on this machine."""
