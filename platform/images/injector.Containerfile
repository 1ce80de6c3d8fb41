# HashiCorp's Vault injector: adds an agent to pods that request secrets.
ARG BASE
FROM ${BASE}
ARG VERSION
LABEL org.opencontainers.image.version=${VERSION}
COPY vault-k8s /usr/local/bin/vault-k8s
ENTRYPOINT ["vault-k8s"]
