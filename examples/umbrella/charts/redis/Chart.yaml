apiVersion: v2
name: redis
description: Redis with a Sentinel in each pod, and HAProxy for clients that cannot ask Sentinels
version: 1.0.0
