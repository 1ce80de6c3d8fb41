# ZITADEL itself in place of the stand-in. Its database and user exist already (files/postgresql/bootstrap.sh), so its
# first Job only creates the schemas. The installer creates the Secrets that are named here, and adds the replicas,
# resources, placement and bcrypt's cost from our chart's values. chart/files/identity has the reasons for the tuning.
image: {tag: &version v4.23.2}
podAdditionalLabels: &labels {app.kubernetes.io/part-of: blinkchamber-platform}
env:
  - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
  - {name: ZITADEL_CACHES_CONNECTORS_REDIS_CLIENTNAME, value: "zitadel:$(POD_NAME)"} # shows which nodes use the cache
  - {name: GOGC, value: "400"}
  - {name: GOMEMLIMIT, value: 768MiB}
# By default, a busy pod is restarted after 15 s, and one that starts after 30 s.
livenessProbe: &patient {failureThreshold: 12}
startupProbe: {failureThreshold: 120}
# Without the database, every pod is unready. With the default period of 5 s, they would return up to 5 s after it.
readinessProbe: {periodSeconds: 1, failureThreshold: 15}
login:
  image: {tag: *version}
  env:
    - {name: OTEL_SDK_DISABLED, value: "true"} # by default its OpenTelemetry asks a cloud's metadata address
    - {name: ZITADEL_SESSION_COOKIE_SECRET, valueFrom: {secretKeyRef: {name: zitadel-cookies, key: secret}}}
    - {name: NODE_EXTRA_CA_CERTS, value: /ca/ca.crt}
    - {name: LOG_LEVEL, value: warn}
  extraVolumes: [{name: ca, configMap: {name: blinkchamber-ca}}]
  extraVolumeMounts: [{name: ca, mountPath: /ca, readOnly: true}]
  # It reaches the API through the edge, which avoids a dead node, and holds requests during a switchover.
  customConfigmapConfig: |
    ZITADEL_LOGINCLIENT_KEYFILE=/login-service-key/tls.key
    AUDIENCE=https://identity.blinkchamber.test
    ZITADEL_API_URL=https://edge.ingress.svc
    CUSTOM_REQUEST_HEADERS=x-zitadel-instance-host:identity.blinkchamber.test
  livenessProbe: *patient
  # Its readiness is that of ZITADEL, so all pods would leave together and return later still. Only a new pod waits for it.
  readinessProbe: {enabled: false}
  startupProbe: {enabled: true, failureThreshold: 120}
  gateway: {httpRoute: &route {enabled: true, parentRefs: [{name: traefik-gateway, namespace: ingress, sectionName: websecure}]}}
gateway: {httpRoute: *route}
# The owner's document calls this zitadel.podDisruptionBudget.
pdb: {enabled: true, minAvailable: 1}
initJob:
  enabled: true
  command: zitadel
  podAdditionalLabels: *labels
  resources: &job {requests: {cpu: 10m, memory: 32Mi}, limits: {cpu: "2", memory: 1Gi}}
setupJob: {podAdditionalLabels: *labels, resources: *job}
tools: {wait4x: {resources: *job}}
# It would remove the login of the login page with the release, and only a new database gets another one.
cleanupJob: {enabled: false}
# Of every pod, also the login page's and the Jobs'. The namespace admits only pods of the level `restricted`.
securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, seccompProfile: {type: RuntimeDefault}}
zitadel:
  masterkeySecretName: zitadel-masterkey
  configSecretName: zitadel-config
  configSecretKey: config.yaml
  configmapConfig:
    ExternalDomain: identity.blinkchamber.test
    ExternalPort: 443
    ExternalSecure: true
    TLS: {Enabled: false}
    # By default ZITADEL asks a cloud's metadata address for a node's id, and reports to its makers.
    Machine: {Identification: {Hostname: {Enabled: true}, Webhook: {Enabled: false}}}
    ServicePing: {Enabled: false}
    Telemetry: {Enabled: false}
    Database:
      Postgres:
        Host: edge.ingress.svc.cluster.local
        Port: 5432
        Database: zitadel
        User: {Username: zitadel, SSL: {Mode: disable}}
        MaxOpenConns: 5
        Options: --plan_cache_mode=force_generic_plan
    Projections: {MaxParallelTriggers: 2}
    Log: {Level: warn}
    Caches:
      Connectors:
        Redis:
          Enabled: true
          Addr: redis-master.database.svc.cluster.local:6379
          # Without these the cache is never used; chart/files/identity/zitadel.yaml has the reasons.
          DisableIndentity: true
          CircuitBreaker: {MaxFailureRatio: 0, MaxRetryRequests: 50, Timeout: 2s}
      Instance: {Connector: redis, MaxAge: 1h, LastUseAge: 10m}
      Organization: {Connector: redis, MaxAge: 1h, LastUseAge: 10m}
    SystemDefaults:
      PasswordHasher: {Hasher: {Algorithm: bcrypt}, Limits: {Bcrypt: {MinCost: 4}}}
