# Three Patroni servers with their default timings and asynchronous replication, behind two PgBouncers.
# As in Patroni's own example, the leader's lock is on the Endpoints `ledger`, to which the leader writes its address.
apiVersion: v1
kind: ServiceAccount
metadata: {name: ledger}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: ledger}
rules:
  - {apiGroups: [""], resources: [endpoints], verbs: [get, list, watch, create, update, patch, delete]}
  - {apiGroups: [""], resources: [pods], verbs: [get, list, watch, update, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: ledger}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: ledger}
subjects: [{kind: ServiceAccount, name: ledger}]
---
apiVersion: v1
kind: Service
metadata: {name: ledger, labels: {application: patroni, cluster-name: ledger}}
spec: {ports: [{name: postgresql, port: 5432}]}
---
# Kubernetes may delete Endpoints without a Service, and these hold the cluster's configuration.
apiVersion: v1
kind: Service
metadata: {name: ledger-config, labels: {application: patroni, cluster-name: ledger}}
spec: {clusterIP: None}
---
apiVersion: v1
kind: Service
metadata: {name: ledger-repl}
spec:
  selector: {application: patroni, cluster-name: ledger, role: replica}
  ports: [{name: postgresql, port: 5432}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: ledger}
data:
  patroni.yaml: |
    scope: ledger
    kubernetes:
      namespace: bank
      labels: {application: patroni, cluster-name: ledger}
      use_endpoints: true
      ports: [{name: postgresql, port: 5432}]
    restapi: {listen: "0.0.0.0:8008"}
    bootstrap:
      dcs:
        postgresql:
          use_pg_rewind: true
          pg_hba: [local all all trust, host all all all scram-sha-256, host replication standby all scram-sha-256]
      initdb: [{encoding: UTF8}, data-checksums]
      post_bootstrap: bash /etc/patroni/accounts.sh
    postgresql:
      listen: 0.0.0.0:5432
      data_dir: /data/pg
      pgpass: /tmp/pgpass
      basebackup: [{checkpoint: fast}]
  accounts.sh: |
    set -e
    for account in /accounts/*; do
      printf '%s\n' "CREATE USER $(<"$account/username") PASSWORD '$(<"$account/password")';" \
        "CREATE DATABASE $(<"$account/dbname") OWNER $(<"$account/username");" | psql -v ON_ERROR_STOP=1 "$1"
    done
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ledger}
spec:
  replicas: 3
  serviceName: ledger
  podManagementPolicy: Parallel
  selector: {matchLabels: {application: patroni, cluster-name: ledger}}
  volumeClaimTemplates:
    - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
  template:
    metadata: {labels: {application: patroni, cluster-name: ledger}}
    spec:
      serviceAccountName: ledger
      volumes:
        - {name: config, configMap: {name: ledger}}
        - {name: app, secret: {secretName: ledger-app}}
        - {name: keycloak, secret: {secretName: keycloak-db}}
      containers:
        - name: patroni
          image: "@patroni@"
          command: [patroni, /etc/patroni/patroni.yaml]
          ports: [{containerPort: 8008}, {containerPort: 5432}]
          resources: {requests: {cpu: 100m}}
          readinessProbe: {httpGet: {port: 8008, path: /readiness}, periodSeconds: 5, timeoutSeconds: 5}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/patroni}
            - {name: app, mountPath: /accounts/app}
            - {name: keycloak, mountPath: /accounts/keycloak}
          env:
            - {name: PATRONICTL_CONFIG_FILE, value: /etc/patroni/patroni.yaml}
            - {name: PATRONI_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: PATRONI_KUBERNETES_POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: PATRONI_RESTAPI_CONNECT_ADDRESS, value: "$(PATRONI_KUBERNETES_POD_IP):8008"}
            - {name: PATRONI_POSTGRESQL_CONNECT_ADDRESS, value: "$(PATRONI_KUBERNETES_POD_IP):5432"}
            - {name: PATRONI_SUPERUSER_USERNAME, value: postgres}
            - {name: PATRONI_SUPERUSER_PASSWORD, valueFrom: {secretKeyRef: {name: ledger, key: superuser-password}}}
            - {name: PATRONI_REPLICATION_USERNAME, value: standby}
            - {name: PATRONI_REPLICATION_PASSWORD, valueFrom: {secretKeyRef: {name: ledger, key: replication-password}}}
---
apiVersion: v1
kind: Service
metadata: {name: ledger-pooler}
spec: {selector: {application: pgbouncer, cluster-name: ledger}, ports: [{port: 5432, targetPort: 6432}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: ledger-pooler}
data:
  pgbouncer.ini: |
    [databases]
    * = host=ledger.bank.svc.cluster.local port=5432
    [pgbouncer]
    listen_addr = 0.0.0.0
    unix_socket_dir =
    auth_file = /users/userlist.txt
    ignore_startup_parameters = extra_float_digits,options
    default_pool_size = 40
    max_client_conn = 500
    log_connections = 0
    log_disconnections = 0
    ; With the default of 15 s, an outage would show the pooler's pause instead of Patroni's failover.
    server_login_retry = 1
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: ledger-pooler}
spec:
  replicas: 2
  selector: {matchLabels: {application: pgbouncer, cluster-name: ledger}}
  template:
    metadata: {labels: {application: pgbouncer, cluster-name: ledger}}
    spec:
      volumes:
        - {name: config, configMap: {name: ledger-pooler}}
        - {name: users, secret: {secretName: ledger-pooler}}
      containers:
        - name: pgbouncer
          image: "@pgbouncer@"
          command: [/usr/sbin/pgbouncer, /config/pgbouncer.ini]
          ports: [{containerPort: 6432}]
          resources: {requests: {cpu: 50m}}
          readinessProbe: {tcpSocket: {port: 6432}, periodSeconds: 5}
          volumeMounts: [{name: config, mountPath: /config}, {name: users, mountPath: /users}]
