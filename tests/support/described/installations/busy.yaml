# Redis with a Sentinel in each pod. The server's container changes a file from its first moment on, five times a second.
apiVersion: v1
kind: Service
metadata: {name: cache}
spec: {selector: {app: cache}, clusterIP: None, publishNotReadyAddresses: true, ports: [{port: 6379}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: cache}
spec:
  replicas: 3
  serviceName: cache
  podManagementPolicy: Parallel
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
          resources: {requests: {cpu: 100m}}
          readinessProbe: {tcpSocket: {port: 6379}, periodSeconds: 2}
          volumeMounts: [{name: data, mountPath: /data}]
          command:
            - bash
            - -ec
            - |
              cd /data
              while echo beat >>beats; do sleep 0.2; done &
              me=$(hostname -i)
              until master=$(redis-cli -p 26379 sentinel get-master-addr-by-name baskets | head -1)
                [[ $master && ($master != "$me" || ! -e conf) ]]; do sleep 1; done
              printf '%s\n' "protected-mode no" "appendonly yes" "repl-diskless-sync-delay 0" >conf
              [[ $master == "$me" ]] || echo "replicaof $master 6379" >>conf
              exec redis-server ./conf
        - name: watcher
          image: "@redis@"
          ports: [{containerPort: 26379}]
          resources: {requests: {cpu: 100m}}
          volumeMounts: [{name: data, mountPath: /data, readOnly: true}]
          command:
            - bash
            - -ec
            - |
              until read -r first _ < <(getent ahostsv4 cache-0.cache.shop.svc.cluster.local.); do sleep 1; done
              printf 'sentinel %s\n' "monitor baskets $first 6379 2" \
                "down-after-milliseconds baskets 10000" "failover-timeout baskets 5000" >/tmp/conf
              exec redis-server /tmp/conf --sentinel
