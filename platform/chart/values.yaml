# One set of values for both targets; the owner's keys where the owner's document names one.
# `env` goes unchanged to the component's start script, which explains each variable.
# Local and kind platforms get values-cheap.yaml on top of these.
zitadel:
  enabled: true # false where a real ZITADEL is installed beside this chart (platform/upstream)
  program: "" # `release`, or the path of ZITADEL's program, to run it in place of the stand-in (docs/guides/zitadel.md)
  login: "" # the standalone folder of ZITADEL's Login v2, to run it too; on a cluster, it needs upstream.enabled
  apiLogins: false # true: a run logs in through the session API although Login v2 is there, which takes far less CPU
  generatedIds: true # as in ZITADEL, clients have random ids, which are kept in Vault; decided at the first installation
  replicaCount: 2
  podDisruptionBudget: {minAvailable: 1}
  env:
    BCRYPT_COST: "12" # each step doubles the CPU time of a login; ZITADEL's default is 14; shown in the report
    SEED_USERS: "50"
    DATABASE_MAX_OPEN_CONNS: "5" # ZITADEL's default is 10; on two cores, opening them delays the logins after a failover
vault:
  enabled: true # false where Vault itself is installed beside this chart (platform/upstream)
  # vault or openbao (docs/platform.md). If it is empty, a new platform on this machine or on kind gets HashiCorp
  # Vault. Helm by itself then runs OpenBao, because we publish no image with Vault.
  product: ""
  program: "" # the path of your own copy of Vault
  server:
    ha: {replicas: 3}
  setup: {enabled: true} # false: an operator runs `vault operator init`, as in the owner's document
  env:
    VAULT_PERFORMANCE_MULTIPLIER: "1"
    VAULT_AUTO_UNSEAL: "true"
postgresql-ha:
  # Applications' databases. Each has a user of the same name, whose password is the secret NAME-password.
  databases: [mail, videoapp]
  postgresql:
    replicaCount: 3
    env:
      PG_SYNCHRONOUS_COMMIT: "on"
      PG_AUTHENTICATION: scram-sha-256
  pgpool:
    replicaCount: 2
    env:
      PG_AUTHENTICATION: scram-sha-256
      # Seconds. PgPool's own checks are rare, because each is a new login. Its follower watches the primary.
      PGPOOL_HEALTH_CHECK_PERIOD: "3600"
      PGPOOL_SR_CHECK_PERIOD: "3600"
redis:
  architecture: replication
  # Each master has a set of its own. A set without a replica has one copy only and cannot fail over, so there are never
  # fewer replicas than masters, whatever replica.replicaCount says; twice as many give every master two.
  master: {replicaCount: 3}
  replica: {replicaCount: 3}
  env: {}
  sentinel:
    enabled: true
    auth: true # the Sentinels require Redis's password
    replicaCount: 3
    env: {}
edge:
  enabled: true
  serviceType: ClusterIP
  replicaCount: 2
  # On Kubernetes 1.34 or later, every node gets an edge for its own clients, and replicaCount is only the minimum.
  # Helm counts the nodes, so upgrade the release after you add or remove one.
  everyNode: true
  env:
    EDGE_HEALTH_CHECKS: "true"
eventrelay:
  replicaCount: 2
  consumer: {replicaCount: 1}
  env:
    # zitadel.config.events of the owner's document: batches of 100 events or 1 s.
    EVENTS_BATCH_SIZE: "100"
    EVENTS_BATCH_MS: "1000"
# The load of a run. What is not set here follows from the machine (docs/reference/configuration.md#rates).
# logins, connections (new ones to a store): a second; users: of Locust; pace: 1, 2 or 4 times all other intervals.
rates: {}
# false leaves out the servers below that are part of it
monitoring: {enabled: true}
backup: {enabled: true}
mail: {enabled: true}
certificates: {enabled: true} # renewed by Vault's PKI
# Further servers (platform/README.md): a line each, `name: {port: 11211, replicaCount: 2}`. Optional keys:
# env; secrets: names of files in $SECRETS; hosts: names in its certificate; clients: components that connect to it;
# reaches: servers that it connects to (edge:5432); part: the switch above that turns it off; onlyOn: local, if a cluster
# has it from elsewhere. Only for Kubernetes: peerPort: the port between its instances; ports: further ones, by name;
# namespace, storage, resources, image; root: true if it must start as root; asksApi: true if it needs a token of the
# cluster; schedules: CronJobs that run the component's `ask.sh NAME` beside its first instance and with its volume.
servers:
  prometheus:
    part: monitoring
    port: 9090
    replicaCount: 2
    secrets: [pgpool-password, redis-password]
    reaches: [
      vault:8200, postgresql:5432, redis:6379, sentinel:26379, identity:8080, eventrelay:9464, edge:8404, edge:443,
      canary:9465, certificates:9466, alertmanager:9093, backup:5432
    ]
  backup: # of PostgreSQL (from a standby of its own), Vault and Redis
    part: backup
    port: 5432
    replicaCount: 1
    namespace: database
    secrets: [repmgr-password, backup-key, vault-backup-password, seal-key, redis-password]
    hosts: [vault.blinkchamber.test] # of the restored Vault
    reaches: [postgresql:5432, vault:8200, redis:6379]
    storage: 8Gi
    schedules: {full: "10 1 * * *", incr: "40 * * * *", copies: "*/15 * * * *", drill: "20 4 * * *"}
  alertmanager: {part: monitoring, port: 9093, peerPort: 9094, replicaCount: 2, reaches: [receiver:9099]}
  canary: # performs complete logins
    part: monitoring
    port: 9465
    replicaCount: 1
    secrets: [user-password, login-client-token, client-ids]
    reaches: [edge:443]
    image: suite
  certificates: # renewed by Vault before they expire
    part: certificates
    port: 9466
    replicaCount: 1
    secrets: [vault-certificates-password]
    reaches: [vault:8200]
    image: suite
    asksApi: true
  receiver: {part: monitoring, port: 9099, replicaCount: 1} # stores the alerts for later queries
  mailfront: # terminates TLS for submission, IMAP, POP3 and the webmail
    part: mail
    namespace: mail
    port: 443
    ports: {submissions: 465, submission: 587, imaps: 993, pop3s: 995}
    replicaCount: 2
    hosts: [mail.blinkchamber.test]
    clients: [any]
    reaches: [webmail:9000, webmail:9001, postfix:10025, dovecot:10143, dovecot:10110]
  postfix:
    part: mail
    namespace: mail
    port: 10025
    replicaCount: 2
    secrets: [mail-password]
    reaches: [edge:5432, dovecot:24, dovecot:12340]
    storage: 1Gi
    root: true # its master starts each service as another user
  dovecot: # all mailboxes
    part: mail
    namespace: mail
    port: 143
    ports: {lmtp: 24, quota: 12340, imap-front: 10143, pop3-front: 10110}
    replicaCount: 1
    secrets: [mail-password]
    reaches: [edge:5432]
    storage: 4Gi
  webmail:
    part: mail
    namespace: mail
    port: 9000
    ports: {auth: 9001}
    replicaCount: 2
    secrets: [mail-password, redis-password, user-password, webmail-key, videoapp-mail-password]
    reaches: [edge:5432, edge:6379, postfix:10025, dovecot:143, mailfront:465]
    env: {SEED_USERS: "50", BCRYPT_COST: "12"} # the same values as identity's
  # The Longhorn stand-in, and what lives on its volume.
  replica: {part: storage, onlyOn: local, port: 10809, replicaCount: 3}
  volume: {part: storage, onlyOn: local, port: 9501, replicaCount: 1, reaches: [replica:10809]}
  fileservice: # locally on the volume, in a cluster on one of its StorageClass
    part: storage
    port: 8081
    replicaCount: 1
    secrets: [fileservice-key]
    storage: 4Gi
    image: suite
  videoapp: # a tenant's application
    part: storage
    port: 8082
    replicaCount: 2
    clients: [edge]
    secrets: [
      videoapp-password, redis-password, fileservice-key, videoapp-session-key, login-client-token, videoapp-mail-password,
      client-ids
    ]
    reaches: [edge:443, edge:5432, edge:6379, fileservice:8081, mailfront:465]
    resources: {requests: {cpu: 50m, memory: 96Mi}, limits: {cpu: "1", memory: 512Mi}} # ffmpeg

# The rest is for Kubernetes only.

upstream: # the makers' own charts in place of our Vault, ZITADEL and mail (platform/upstream/README.md)
  enabled: false
  without: [] # any of cert-manager, traefik and mailu
# Every image, once. `chaosblink` replaces them by the `name=repository:tag` lines of an images.env.
images:
  postgresql: {repository: blinkchamber.test/postgresql, tag: "0.9.0"} # also contains PgPool
  redis: {repository: blinkchamber.test/redis, tag: "0.9.0"}
  openbao: {repository: blinkchamber.test/openbao, tag: "0.9.0"}
  vault: {repository: blinkchamber.test/vault, tag: "0.9.0"} # this and the next only for vault.product=vault
  backup-vault: {repository: blinkchamber.test/backup-vault, tag: "0.9.0"}
  edge: {repository: blinkchamber.test/edge, tag: "0.9.0"}
  identity: {repository: blinkchamber.test/identity, tag: "0.9.0"}
  zitadel: {repository: blinkchamber.test/zitadel, tag: "0.9.0"} # only for zitadel.program
  login: {repository: blinkchamber.test/login, tag: "0.9.0"} # only for zitadel.login
  eventrelay: {repository: blinkchamber.test/eventrelay, tag: "0.9.0"}
  injector: {repository: hashicorp/vault-k8s, tag: "1.6.2"}
  suite: {repository: blinkchamber.test/suite, tag: "0.9.0"}
imagePullPolicy: IfNotPresent
imagePullSecrets: [] # names

clusterDomain: cluster.local
network:
  policies: true
  clients: 0.0.0.0/0 # clients that may log in to PostgreSQL and PgPool; the network policies are narrower
scheduling:
  avoidSuiteNode: false # true: the node labelled chaosblink.io/suite=true gets only its edge; false: it is the last choice
  tolerateControlPlane: false # true if the control plane is one of only three nodes
  separateNodes: true # a Redis master and its replica never share a node; false on a cluster of one node
  evictAfterSeconds: 10 # how long a pod that can start elsewhere stays bound to a node that is gone
storage:
  enabled: true # local as well; false leaves out the servers that are part of it
  className: "" # the cluster's default class
  vault: 1Gi
  postgresql: 4Gi
  redis: 1Gi
  sentinel: 64Mi
tls:
  caBundle: "" # the CA of all certificates, PEM in base64; set by the installer
  caChecksum: "" # a change replaces all pods; set by the installer, which keeps it when the CA was only renewed
  certManager: true # let the cluster's cert-manager, if there is one, renew the certificates; Vault signs
  certificates: [] # those it renews; set by the installer
  everywhere: true # local as well; false: identity, PostgreSQL, PgPool, Redis and Sentinel use no TLS
injector:
  enabled: true
  replicaCount: 2
# Memory is the measured need plus a reserve; CPU limits only stop a runaway. CPU requests are weights on a full node: with
# 30m beside the control plane's 650m, Vault misses its heartbeats. With 100m, Sentinels on two busy cores need 1.5 s
# longer to agree and enter tilt mode (Redis is back after 6.7 s, not 4.5).
resources:
  vault: {requests: {cpu: 250m, memory: 128Mi}, limits: {cpu: "2", memory: 512Mi}}
  # in place of `vault`, and for the backup server, with vault.product=vault
  hashicorp: {requests: {cpu: 250m, memory: 256Mi}, limits: {cpu: "2", memory: 768Mi}}
  injector: {requests: {cpu: 5m, memory: 24Mi}, limits: {cpu: "1", memory: 128Mi}}
  postgresql: {requests: {cpu: 200m, memory: 128Mi}, limits: {cpu: "2", memory: 768Mi}}
  pgpool: {requests: {cpu: 100m, memory: 96Mi}, limits: {cpu: "2", memory: 512Mi}}
  redis: {requests: {cpu: 100m, memory: 24Mi}, limits: {cpu: "2", memory: 256Mi}}
  sentinel: {requests: {cpu: 250m, memory: 16Mi}, limits: {cpu: "1", memory: 96Mi}}
  identity: {requests: {cpu: 100m, memory: 96Mi}, limits: {cpu: "2", memory: 384Mi}}
  # in place of `identity`, with zitadel.program
  zitadel: {requests: {cpu: 200m, memory: 256Mi}, limits: {cpu: "2", memory: 1Gi}}
  eventrelay: {requests: {cpu: 30m, memory: 48Mi}, limits: {cpu: "1", memory: 192Mi}}
  edge: {requests: {cpu: 100m, memory: 48Mi}, limits: {cpu: "2", memory: 384Mi}}
  server: {requests: {cpu: 50m, memory: 64Mi}, limits: {cpu: "1", memory: 256Mi}} # each of `servers`
  job: {requests: {cpu: 10m, memory: 32Mi}, limits: {cpu: "1", memory: 128Mi}} # vault-setup, the chart's test
