# A platform whose names, labels and accounts are not ours. The test replaces each @image@.
apiVersion: v1
kind: LimitRange
metadata: {name: shop} # without a request, a pod starves on a busy node
spec: {limits: [{type: Container, defaultRequest: {cpu: 15m}}]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: orders}
rules: [{apiGroups: [""], resources: [services], resourceNames: [orders-rw], verbs: [get, patch]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: orders}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: orders}
subjects: [{kind: ServiceAccount, name: default, namespace: shop}]
---
apiVersion: v1
kind: Service
metadata: {name: orders-rw}
spec: {selector: {statefulset.kubernetes.io/pod-name: orders-0}, ports: [{port: 5432}]}
---
# Asynchronous streaming replication. The standby promotes itself and takes the Service; an old primary is cloned anew.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: orders}
spec:
  replicas: 2
  selector: {matchLabels: {app: orders}}
  template:
    metadata: {labels: {app: orders}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: data, emptyDir: {}}]
      containers:
        - {name: sidecar, image: "@postgresql@", command: [sleep, infinity]}
        - name: db
          image: "@postgresql@"
          ports: [{containerPort: 5432}]
          resources: {requests: {cpu: 150m}}
          readinessProbe: {tcpSocket: {port: 5432}, periodSeconds: 2}
          volumeMounts: [{name: data, mountPath: /data}]
          envFrom: [{secretRef: {name: orders-app}}]
          command:
            - bash
            - -ec
            - |
              export PGDATA=/data/pg
              cd /var/run/secrets/kubernetes.io/serviceaccount
              service() {
                curl -sf --cacert ca.crt -H @<(echo "Authorization: Bearer $(<token)") "$@" \
                  "https://$KUBERNETES_SERVICE_HOST/api/v1/namespaces/shop/services/orders-rw"
              }
              if [[ $HOSTNAME == orders-0 && ! -e /data/began ]]; then
                touch /data/began
                initdb --no-sync --encoding=UTF8
                openssl req -x509 -newkey ec -pkeyopt group:P-256 -nodes -subj /CN=orders -keyout $PGDATA/server.key -out $PGDATA/server.crt
                printf '%s\n' "listen_addresses='*'" ssl=on wal_sender_timeout=0 wal_receiver_timeout=0 >>$PGDATA/postgresql.conf
                printf '%s\n' 'hostssl all all all scram-sha-256' 'host replication all all trust' >>$PGDATA/pg_hba.conf
                printf '%s\n' "CREATE USER $username PASSWORD '$password'" "CREATE DATABASE $dbname OWNER $username" | postgres --single
                postgres &
              else
                until rm -rf $PGDATA && PGCONNECT_TIMEOUT=2 pg_basebackup -h $ORDERS_RW_SERVICE_HOST -D $PGDATA -R -N -c fast; do sleep 1; done
                postgres &
                while pg_isready -q -t 10 -h $ORDERS_RW_SERVICE_HOST; do sleep 1; done
                pg_ctl promote
                service -X PATCH -H 'Content-Type: application/merge-patch+json' \
                  -d '{"spec": {"selector": {"statefulset.kubernetes.io/pod-name": "'$HOSTNAME'"}}}'
              fi
              wait
---
apiVersion: v1
kind: Service
metadata: {name: cache}
spec: {selector: {app: cache}, clusterIP: None, publishNotReadyAddresses: true, ports: [{port: 6379}]}
---
# Redis with a Sentinel in each pod. An old master waits until its Sentinel names another.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: cache}
spec:
  replicas: 3
  serviceName: cache
  selector: {matchLabels: {app: cache}}
  template:
    metadata: {labels: {app: cache}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: data, emptyDir: {}}]
      containers:
        - name: store
          image: "@redis@"
          ports: [{containerPort: 6379}]
          readinessProbe: {tcpSocket: {port: 6379}, periodSeconds: 2}
          volumeMounts: [{name: data, mountPath: /data}]
          envFrom: [{secretRef: {name: cache}}]
          command:
            - bash
            - -ec
            - |
              cd /data
              me=$(hostname -i)
              until master=$(redis-cli -p 26379 sentinel get-master-addr-by-name baskets | head -1)
                [[ $master && ($master != "$me" || ! -e conf) ]]; do sleep 1; done
              printf '%s\n' "requirepass $password" "masterauth $password" "repl-diskless-sync-delay 0" >conf
              [[ $master == "$me" ]] || echo "replicaof $master 6379" >>conf
              exec redis-server ./conf
        - name: watcher
          image: "@redis@"
          ports: [{containerPort: 26379}]
          envFrom: [{secretRef: {name: cache}}]
          command:
            - bash
            - -ec
            - |
              until read -r first _ < <(getent ahostsv4 cache-0.cache.shop.svc.cluster.local.); do sleep 1; done
              printf 'sentinel %s\n' "monitor baskets $first 6379 2" "auth-pass baskets $password" \
                "down-after-milliseconds baskets 3000" "failover-timeout baskets 5000" >/tmp/conf
              exec redis-server /tmp/conf --sentinel
---
apiVersion: v1
kind: Service
metadata: {name: accounts}
spec: {selector: {app: accounts}, ports: [{port: 80, targetPort: 8080}]}
---
# The ZITADEL stand-in, without a cache.
apiVersion: apps/v1
kind: Deployment
metadata: {name: accounts}
spec:
  replicas: 2
  selector: {matchLabels: {app: accounts}}
  template:
    metadata: {labels: {app: accounts}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: user, secret: {secretName: test-user}}, {name: db, secret: {secretName: orders-app}}]
      containers:
        - name: web
          image: "@identity@"
          resources: {requests: {cpu: 70m}}
          readinessProbe: {httpGet: {port: 8080, path: /debug/ready}, periodSeconds: 2, timeoutSeconds: 5}
          volumeMounts: [{name: user, mountPath: /user}, {name: db, mountPath: /db}]
          command:
            - bash
            - -ec
            - >-
              ADDRESS=0.0.0.0 EXTERNAL_URL=https://id.shop.test SEED_USERS=1 BCRYPT_COST=4 REDIS_HOST=127.0.0.1
              DATABASE_HOST=$ORDERS_RW_SERVICE_HOST DATABASE_NAME=orders DATABASE_USER=clerk DATABASE_PASSWORD_FILE=/db/password
              REDIS_PASSWORD_FILE=/db/password MASTERKEY_FILE=/db/password USER_PASSWORD_FILE=/user/password
              LOGIN_CLIENT_TOKEN_FILE=/user/login_client_token exec python3 -m zitadel_standin
