# Repairs the owner's chart (krowork/blinkchamber, commit 41652a0) for production; docs/findings.md has the reasons.
#
#   chaosblink conformance --chart . --release blinkchamber-prod --namespace blinkchamber-prod \
#     -f environments/production/values.yaml -f repair.yaml
#
# README.md tests it on kind. Elsewhere, first create the Secrets that this command lists as expected, except
# `login-client`, which ZITADEL's Job makes.
# A `null` removes a value that no template reads. It is better to delete those from their own files.

mailu: {enabled: false} # its `common` library breaks postgresql-ha
import: null
global: {environment: null, domain: null}
monitoring: {prometheus: null, grafana: null, loki: null, promtail: null} # these charts read keys of the top level
videoStorage:
  enabled: true
  longhorn: {storageClass: {replicaCount: null, numberOfReplicas: null, staleReplicaTimeout: null}}
  resources: null
  retention: null
  compression: null

vault:
  resources: null
  global: {tlsDisable: false}
  # No pod uses the injector any more. It rewrites its webhook's `caBundle`, and Helm 4 then refuses every upgrade.
  injector: {enabled: false}
  server:
    extraConfig: null
    extraVolumeMounts: null
    resources: {requests: {cpu: 500m, memory: 1Gi}, limits: {cpu: 2, memory: 4Gi}}
    service: {publishNotReadyAddresses: false}
    extraVolumes: [{type: secret, name: vault-tls}]
    extraEnvironmentVars: {VAULT_CACERT: /vault/userconfig/vault-tls/ca.crt}
    # Replace the seal and these variables if your KMS is another one.
    extraSecretEnvironmentVars:
      - {envName: VAULT_AWSKMS_SEAL_KEY_ID, secretName: vault-seal, secretKey: key-id}
      - {envName: AWS_REGION, secretName: vault-seal, secretKey: region}
      - {envName: AWS_ACCESS_KEY_ID, secretName: vault-seal, secretKey: access-key-id}
      - {envName: AWS_SECRET_ACCESS_KEY, secretName: vault-seal, secretKey: secret-access-key}
    ha:
      raft:
        enabled: true
        setNodeId: true
        config: |
          ui = true
          listener "tcp" {
            address = "[::]:8200"
            cluster_address = "[::]:8201"
            tls_cert_file = "/vault/userconfig/vault-tls/tls.crt"
            tls_key_file = "/vault/userconfig/vault-tls/tls.key"
          }
          storage "raft" {
            path = "/vault/data"
            {{- range until (int .Values.server.ha.replicas) }}
            retry_join {
              leader_api_addr = "https://{{ include "vault.fullname" $ }}-{{ . }}.{{ include "vault.fullname" $ }}-internal:8200"
              leader_ca_cert_file = "/vault/userconfig/vault-tls/ca.crt"
            }
            {{- end }}
          }
          {{- if .Values.server.extraSecretEnvironmentVars }}
          seal "awskms" {}
          {{- end }}
          service_registration "kubernetes" {}

# The servers take their passwords from their charts' Secrets. Vault starts empty in the same release, and an injected
# password would reach only some of the programs that must share it.
postgresql-ha:
  global: {security: {allowInsecureImages: true}} # Bitnami has moved its images, and the chart refuses other names
  persistence: {size: 100Gi}
  postgresql:
    image: {repository: bitnamilegacy/postgresql-repmgr}
    primary: null
    readReplicas: null
    pgpool: null
    containerCommand: null
    podAnnotations: null
    extraEnvVars: []
    extraVolumes: []
    extraVolumeMounts: []
    resources: {requests: {cpu: 1, memory: 2Gi}, limits: {cpu: 2, memory: 4Gi}}
    repmgrFenceOldPrimary: true
    # This and PgPool's settings are explained in ../bitnami/safest.yaml.
    initdbScripts:
      safest.sql: |
        GRANT pg_monitor TO sr_check_user;
        ALTER SYSTEM SET wal_log_hints = on; -- for pg_rewind
        ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 ("blinkchamber-prod-postgresql-ha-postgresql-0", "blinkchamber-prod-postgresql-ha-postgresql-1", "blinkchamber-prod-postgresql-ha-postgresql-2")';
  pgpool:
    image: {repository: bitnamilegacy/pgpool}
    podAnnotations: null
    extraVolumeMounts: []
    resources: {requests: {cpu: 500m, memory: 1Gi}, limits: {cpu: 1, memory: 2Gi}}
    useLoadBalancing: false
    configuration: |
      detach_false_primary = on
    extraEnvVars:
      - {name: PGPOOL_SR_CHECK_PERIOD, value: "3"}
      - {name: PGPOOL_HEALTH_CHECK_PERIOD, value: "3"}
      - {name: PGPOOL_HEALTH_CHECK_TIMEOUT, value: "3"}
      - {name: PGPOOL_HEALTH_CHECK_MAX_RETRIES, value: "1"}
      - {name: PGPOOL_HEALTH_CHECK_RETRY_DELAY, value: "1"}
      - {name: PGPOOL_CONNECT_TIMEOUT, value: "3000"}

redis:
  image: {repository: bitnamilegacy/redis}
  # With Sentinels, every server takes the values under `replica`.
  master:
    replicaCount: null
    podAnnotations: null
    extraEnvVars: []
    extraVolumeMounts: []
    resources: null
    persistence: {size: null}
  replica:
    podAnnotations: null
    extraEnvVars: []
    extraVolumeMounts: []
    configuration: |
      min-replicas-to-write 1
      min-replicas-max-lag 2
  sentinel:
    image: {repository: bitnamilegacy/redis-sentinel}
    replicaCount: null
    downAfterMilliseconds: 5000
    failoverTimeout: 15000
  pdb: {create: true, minAvailable: 2}

zitadel:
  config: null
  autoscaling: null
  podAnnotations: null
  replicaCount: 3
  resources: {requests: {cpu: 1, memory: 2Gi}, limits: {cpu: 2, memory: 4Gi}}
  pdb: {enabled: true, minAvailable: 2}
  topologySpreadConstraints:
    - maxSkew: 1
      topologyKey: kubernetes.io/hostname
      whenUnsatisfiable: ScheduleAnyway
      labelSelector: {matchLabels: {app.kubernetes.io/name: zitadel, app.kubernetes.io/component: start}}
  env:
    - &admin-password
      name: ZITADEL_DATABASE_POSTGRES_ADMIN_PASSWORD
      valueFrom: {secretKeyRef: {name: blinkchamber-prod-postgresql-ha-postgresql, key: password}}
    - &user-password
      name: ZITADEL_DATABASE_POSTGRES_USER_PASSWORD
      valueFrom: {secretKeyRef: {name: blinkchamber-prod-postgresql-ha-postgresql, key: password}}
    # The Job below makes this Secret last, so no pod starts on a database that is only half set up.
    - {name: WAIT_FOR_SET_UP, valueFrom: {secretKeyRef: {name: login-client, key: pat}}}
  zitadel:
    command: null
    args: null
    env: null
    replicaCount: null
    resources: null
    persistence: null
    masterkeySecretName: zitadel-own-masterkey # 32 bytes under the key `masterkey`
    configmapConfig:
      ExternalDomain: zitadel.blinkchamber.com
      ExternalPort: 443
      TLS: {Enabled: false}
      Database:
        Postgres:
          Host: blinkchamber-prod-postgresql-ha-pgpool
          Port: 5432
          Database: zitadel
          MaxConnLifetime: 2m
          # PgPool admits only the users that it knows. For one with fewer rights, see its `customUsersSecret`.
          User: {Username: postgres, SSL: {Mode: disable}}
          Admin: {Username: postgres, SSL: {Mode: disable}}
  # No hook can set ZITADEL up: a pre-install hook runs before PostgreSQL exists, and `helm --wait` runs a post-install
  # hook only after ZITADEL is ready. So the ordinary Job below does it. In an upgrade, the chart's hook still migrates
  # the database before any pod is replaced, and that Job only repeats the set-up.
  initJob: {enabled: false}
  setupJob:
    annotations: {helm.sh/hook: pre-upgrade}
    machinekeyWriter: {image: {repository: alpine/k8s, tag: 1.33.4}} # later versions of the chart use this repository
  extraManifests:
    - apiVersion: batch/v1
      kind: Job
      metadata:
        name: "{{ .Release.Name }}-zitadel-install-{{ .Release.Revision }}" # Kubernetes cannot change a Job
      spec:
        backoffLimit: 1000 # `init` fails until PostgreSQL and PgPool have started
        activeDeadlineSeconds: 900
        template:
          spec:
            restartPolicy: OnFailure # ZITADEL writes its tokens only once, so a retry must keep the volume
            serviceAccountName: "{{ .Release.Name }}-zitadel"
            enableServiceLinks: false
            securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000}
            volumes:
              - {name: config, configMap: {name: zitadel-config-yaml}}
              - {name: tokens, emptyDir: {medium: Memory}}
            initContainers:
              - &zitadel-step
                name: init
                image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
                args: [init, --config=/config/zitadel-config-yaml]
                env:
                  - *admin-password
                  - *user-password
                  - {name: ZITADEL_MASTERKEY, valueFrom: {secretKeyRef: {name: zitadel-own-masterkey, key: masterkey}}}
                  - {name: ZITADEL_FIRSTINSTANCE_LOGINCLIENTPATPATH, value: /tokens/pat}
                  - {name: ZITADEL_FIRSTINSTANCE_MACHINEKEYPATH, value: /tokens/iam-admin.json}
                volumeMounts: [{name: config, mountPath: /config}, &tokens {name: tokens, mountPath: /tokens}]
              - <<: *zitadel-step
                name: setup
                args:
                  - setup
                  - --masterkeyFromEnv
                  - --init-projections=true
                  - --config=/config/zitadel-config-yaml
                  - --steps=/config/zitadel-config-yaml
            containers:
              - name: store-tokens
                image: alpine/k8s:1.33.4
                workingDir: /tokens
                volumeMounts: [*tokens]
                command:
                  - sh
                  - -ec
                  - |
                    store() { [ ! -f "$2" ] || { kubectl create secret generic "$1" --from-file="$2" && rm "$2"; }; }
                    store iam-admin iam-admin.json
                    store login-client pat
