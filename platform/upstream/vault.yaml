# Vault's own chart in place of our servers. Its HA default has no retry_join, so every peer is named here.
# The installer adds the servers' resources and placement from our chart's values.
global: {tlsDisable: false}
injector:
  enabled: true
  replicas: 2
  extraLabels: {app.kubernetes.io/part-of: blinkchamber-platform}
  # Ignore, the default, lets pods start without their secrets while the injector is away.
  webhook: {failurePolicy: Fail, namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: identity}}}
  resources: {requests: {cpu: 5m, memory: 32Mi}, limits: {cpu: "1", memory: 128Mi}}
  # The namespace admits only pods of the level `restricted`, for which the chart's defaults lack the seccomp profile.
  securityContext:
    pod: &pod {runAsNonRoot: true, runAsUser: 100, runAsGroup: 1000, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
    container: &container {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
server:
  extraLabels: {app.kubernetes.io/component: vault, app.kubernetes.io/part-of: blinkchamber-platform}
  statefulSet: {securityContext: {pod: *pod, container: *container}}
  # A dead leader keeps its label, so by default vault-active would go on sending it half of all connections.
  service: {publishNotReadyAddresses: false}
  # By default the probe starts Vault's program, which takes more CPU than the idle server.
  readinessProbe: {path: "/v1/sys/health?standbyok=true", initialDelaySeconds: 1, periodSeconds: 2}
  extraEnvironmentVars: {VAULT_CACERT: /vault/userconfig/vault-tls/ca.crt, GOGC: "400", GOMEMLIMIT: 256MiB}
  volumes:
    # The trusted CAs are separate from the certificate, because they differ while a CA is replaced.
    - name: vault-tls
      projected:
        defaultMode: 416 # 0640
        sources:
          - secret: {name: vault-tls, items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]}
          - configMap: {name: blinkchamber-ca}
    - name: vault-init
      secret: {secretName: vault-init, optional: true, defaultMode: 416, items: [{key: init.json, path: init.json}]}
    - {name: tmp, emptyDir: {}}
  volumeMounts:
    - {name: tmp, mountPath: /tmp}
    - &tls {name: vault-tls, mountPath: /vault/userconfig/vault-tls, readOnly: true}
    - {name: vault-init, mountPath: /vault/userconfig/vault-init, readOnly: true}
  # Vault has no static seal, so each start unseals it with the shares that our set-up Job has stored. Before there are
  # any, the Job does that. In production, use a KMS's seal in `config` instead. A failing hook would end the server.
  postStart:
    - sh
    - -c
    - |
      [ -s "$1" ] || exit 0
      shares=$(tr -d '" \n' <"$1" | sed 's/.*[{,]keys_base64:\[\([^]]*\)].*/\1/' | tr , ' ')
      for _ in $(seq 30); do
        for share in $shares; do
          sealed=$(printf %s "$share" | vault write -tls-skip-verify -field=sealed sys/unseal key=-) || break
          [ "$sealed" != false ] || exit 0
        done
        sleep 1
      done
    - unseal
    - /vault/userconfig/vault-init/init.json
  dataStorage: {size: 1Gi}
  # The certificate is valid for a day, and Vault reads a renewed one only on SIGHUP. That also reopens its audit logs.
  shareProcessNamespace: true
  extraContainers:
    - name: renewal
      image: hashicorp/vault:2.0.4 # the chart's own
      command:
        - sh
        - -c
        - |
          known=$(cksum <"$1")
          while sleep 5; do
            for log in $(find /vault/data /home/vault -maxdepth 1 -name 'audit*.log' -size +50000k); do
              mv "$log" "$log.1" && known=
            done
            now=$(cksum <"$1")
            [ "$now" = "$known" ] || { kill -HUP $(pidof vault) && known=$now; }
          done
      args: [renewal, /vault/userconfig/vault-tls/tls.crt]
      securityContext: *container
      volumeMounts: [*tls, {name: data, mountPath: /vault/data}, {name: home, mountPath: /home/vault}]
      resources: {requests: {cpu: 1m, memory: 8Mi}, limits: {cpu: 100m, memory: 32Mi}}
  ha:
    enabled: true
    replicas: 3
    # A standby redirects clients to this address, so the leader's certificate must contain it.
    apiAddr: https://$(VAULT_K8S_POD_NAME).vault-internal.blinkchamber.svc.cluster.local:8200
    raft:
      enabled: true
      setNodeId: true
      config: |
        ui = true
        enable_response_header_raft_node_id = true
        listener "tcp" {
          address = "[::]:8200"
          cluster_address = "[::]:8201"
          tls_cert_file = "/vault/userconfig/vault-tls/tls.crt"
          tls_key_file = "/vault/userconfig/vault-tls/tls.key"
          # Prometheus has no token.
          telemetry {
            unauthenticated_metrics_access = true
          }
        }
        telemetry {
          prometheus_retention_time = "1h"
          disable_hostname = true
        }
        storage "raft" {
          path = "/vault/data"
          performance_multiplier = 1
          autopilot_reconcile_interval = "1s"
          autopilot_update_interval = "500ms"
          retry_join {
            leader_api_addr = "https://vault-0.vault-internal.blinkchamber.svc.cluster.local:8200"
            leader_ca_cert_file = "/vault/userconfig/vault-tls/ca.crt"
          }
          retry_join {
            leader_api_addr = "https://vault-1.vault-internal.blinkchamber.svc.cluster.local:8200"
            leader_ca_cert_file = "/vault/userconfig/vault-tls/ca.crt"
          }
          retry_join {
            leader_api_addr = "https://vault-2.vault-internal.blinkchamber.svc.cluster.local:8200"
            leader_ca_cert_file = "/vault/userconfig/vault-tls/ca.crt"
          }
        }
        service_registration "kubernetes" {}
