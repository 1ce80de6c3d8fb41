"""Clients that run before, during and after a fault and record every operation.

A path is one way to reach the platform, named STORE/CLIENT or `login`: `etcd/fresh` opens a connection for each write.
`workload` chooses a round's paths, `spec` passes them to a client process, and `prober` drives them.
"""
