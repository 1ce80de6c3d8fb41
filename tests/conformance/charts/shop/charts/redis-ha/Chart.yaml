apiVersion: v2
name: redis-ha
version: 1.0.0
