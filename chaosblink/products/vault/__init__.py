"""Vault and OpenBao on Raft."""
