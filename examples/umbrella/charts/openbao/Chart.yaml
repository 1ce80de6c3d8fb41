apiVersion: v2
name: openbao
description: OpenBao on Raft, with a Shamir seal; it starts uninitialised
version: 1.0.0
