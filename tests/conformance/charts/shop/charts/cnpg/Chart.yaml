apiVersion: v2
name: cnpg
version: 1.0.0
