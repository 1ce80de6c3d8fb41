# Three Valkey servers, each with a Sentinel in its pod. A starting container asks all Sentinels for the primary.
apiVersion: v1
kind: Service
metadata: {name: sessions}
spec:
  selector: {app.kubernetes.io/name: valkey, app.kubernetes.io/instance: sessions}
  clusterIP: None
  publishNotReadyAddresses: true
  ports: [{name: valkey, port: 6379}, {name: sentinel, port: 26379}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: sessions}
data:
  primary.sh: |
    # Prints the primary's address: the one that a Sentinel names, or else that of the first pod.
    address() { getent ahostsv4 "sessions-$1.sessions.valkey.svc.cluster.local." | awk '{print $1; exit}'; }
    for pod in 0 1 2; do
      named=$(timeout 2 valkey-cli -h "$(address $pod)" -p 26379 sentinel get-master-addr-by-name myprimary | head -1)
      [[ ! $named ]] || exec echo "$named"
    done
    until [[ $(address 0) ]]; do sleep 1; done
    address 0
  valkey.sh: |
    primary=$(bash /scripts/primary.sh)
    printf '%s\n' "dir /data" "appendonly yes" "requirepass $VALKEY_PASSWORD" "primaryauth $VALKEY_PASSWORD" >/tmp/conf
    [[ $primary == "$POD_IP" ]] || echo "replicaof $primary 6379" >>/tmp/conf
    exec valkey-server /tmp/conf
  sentinel.sh: |
    # With the same id, a new pod replaces its predecessor in the other Sentinels' lists.
    printf 'sentinel %s\n' "myid $(sha1sum <<<"$HOSTNAME" | cut -c1-40)" \
      "monitor myprimary $(bash /scripts/primary.sh) 6379 2" "auth-pass myprimary $(</secret/valkey-password)" \
      "down-after-milliseconds myprimary 5000" "failover-timeout myprimary 10000" >/tmp/conf
    exec valkey-server /tmp/conf --sentinel
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: sessions}
spec:
  replicas: 3
  serviceName: sessions
  selector: {matchLabels: {app.kubernetes.io/name: valkey, app.kubernetes.io/instance: sessions}}
  template:
    metadata: {labels: {app.kubernetes.io/name: valkey, app.kubernetes.io/instance: sessions}}
    spec:
      volumes:
        - {name: data, emptyDir: {}}
        - {name: scripts, configMap: {name: sessions}}
        - {name: secret, secret: {secretName: sessions}}
      containers:
        - name: valkey
          image: "@valkey@"
          command: [bash, -e, /scripts/valkey.sh]
          ports: [{containerPort: 6379}]
          resources: {requests: {cpu: 20m}}
          readinessProbe: {tcpSocket: {port: 6379}, periodSeconds: 3}
          volumeMounts: [{name: data, mountPath: /data}, {name: scripts, mountPath: /scripts}]
          env:
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: VALKEY_PASSWORD, valueFrom: {secretKeyRef: {name: sessions, key: valkey-password}}}
        - name: sentinel
          image: "@valkey@"
          command: [bash, -e, /scripts/sentinel.sh]
          ports: [{containerPort: 26379}]
          resources: {requests: {cpu: 10m}}
          readinessProbe: {tcpSocket: {port: 26379}, periodSeconds: 3}
          volumeMounts: [{name: scripts, mountPath: /scripts}, {name: secret, mountPath: /secret}]
