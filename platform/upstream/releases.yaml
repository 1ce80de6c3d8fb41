# Products of others, each a Helm release of its own beside `blinkchamber`: Helm refuses a chart whose switched-off
# dependencies are not vendored. Versions are pinned; `values` is a file beside this one. They are installed in this order.
#
# Optional keys: `replaces`: values that switch off the stand-in in our own chart; `after`: installed after our chart;
# `wait: false`: not waited for; `definitions`: manifest of custom resource definitions that the chart needs, of which only
# missing ones are created; `beside`: a file with objects that belong to the release; `shared`: one that the cluster
# already has is left alone, and an uninstallation keeps it.
releases:
  - name: cert-manager
    namespace: cert-manager
    repository: https://charts.jetstack.io
    chart: cert-manager
    version: v1.21.1
    values: cert-manager.yaml
    shared: cert-manager.io
  - name: traefik
    namespace: ingress
    repository: https://traefik.github.io/charts
    chart: traefik
    version: 42.3.0
    values: traefik.yaml
    definitions: https://github.com/kubernetes-sigs/gateway-api/releases/download/v1.5.1/standard-install.yaml
  - name: vault
    namespace: blinkchamber
    repository: https://helm.releases.hashicorp.com
    chart: vault
    version: 0.34.1
    values: vault.yaml
    replaces:
      vault:
        enabled: false
        product: vault
        env: {VAULT_AUTO_UNSEAL: "false", AUDIT_LOGS: /vault/data/audit.log /home/vault/audit-spare.log}
      injector: {enabled: false}
      servers: {backup: {env: {VAULT_AUTO_UNSEAL: "false"}}}
    # Our chart's Job initialises and unseals it, and no server is ready before that.
    wait: false
  - name: zitadel
    namespace: identity
    repository: https://charts.zitadel.com
    chart: zitadel
    version: 10.0.4
    values: zitadel.yaml
    # The video application has a login page at the address of Login v2.
    replaces: {zitadel: {enabled: false}, storage: {enabled: false}}
    # Needs PostgreSQL, Redis and Vault's secrets, which `blinkchamber` brings.
    after: true
  - name: mailu
    namespace: mail
    repository: https://mailu.github.io/helm-charts/
    chart: mailu
    version: 2.7.1
    values: mailu.yaml
    beside: mailu-redis.yaml
    replaces: {mail: {enabled: false}}
    after: true
later:
  # Named here so that their versions are chosen once; no values yet and not installed.
  - {name: longhorn, repository: "https://charts.longhorn.io", chart: longhorn, version: 1.12.1}
  - {name: kube-prometheus-stack, repository: "https://prometheus-community.github.io/helm-charts", chart: kube-prometheus-stack, version: 88.5.3}
