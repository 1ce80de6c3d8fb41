apiVersion: v2
name: pg
version: 1.0.0
