# HashiCorp's Vault injector, with the program from their own image. Without a registry, injector.Containerfile is used.
ARG BASE
ARG VERSION
FROM docker.io/hashicorp/vault-k8s:${VERSION} AS release
# podman removes its stages at the end, and a stage without instructions would be the original image.
USER root

FROM ${BASE}
ARG VERSION
LABEL org.opencontainers.image.version=${VERSION}
COPY --from=release /bin/vault-k8s /usr/local/bin/vault-k8s
ENTRYPOINT ["vault-k8s"]
