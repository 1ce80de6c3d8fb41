apiVersion: v2
name: zitadel
version: 1.0.0
