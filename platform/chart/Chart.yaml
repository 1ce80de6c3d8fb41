apiVersion: v2
name: blinkchamber
description: BlinkChamber's identity platform - Vault, PostgreSQL with PgPool, Redis with Sentinel, identity and edge
type: application
version: 0.9.0
appVersion: 0.9.0
# matchLabelKeys in pod affinity (on by default from 1.31) keeps a Redis master and its replica on different nodes.
kubeVersion: ">=1.31.0-0"
