# Three etcd servers with their default timings, without TLS. Their image may have no shell.
apiVersion: v1
kind: Service
metadata: {name: etcd-peers}
spec: {selector: {app: etcd}, clusterIP: None, publishNotReadyAddresses: true, ports: [{name: peer, port: 2380}]}
---
apiVersion: v1
kind: Service
metadata: {name: etcd}
spec: {selector: {app: etcd}, ports: [{name: client, port: 2379}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: etcd}
spec:
  replicas: 3
  serviceName: etcd-peers
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: etcd}}
  volumeClaimTemplates:
    - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
  template:
    metadata: {labels: {app: etcd}}
    spec:
      enableServiceLinks: false # etcd would read the variables ETCD_* as settings
      containers:
        - name: etcd
          image: "@etcd@"
          ports: [{name: client, containerPort: 2379}, {name: peer, containerPort: 2380}]
          resources: {requests: {cpu: 30m}}
          readinessProbe: {httpGet: {port: 2379, path: /readyz}, periodSeconds: 5, timeoutSeconds: 5}
          volumeMounts: [{name: data, mountPath: /data}]
          env: [{name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
          command:
            - /usr/local/bin/etcd
            - --name=$(POD)
            - --data-dir=/data/etcd
            - --listen-client-urls=http://0.0.0.0:2379
            - --listen-peer-urls=http://0.0.0.0:2380
            - --advertise-client-urls=http://$(POD).etcd-peers.etcd.svc.cluster.local:2379
            - --initial-advertise-peer-urls=http://$(POD).etcd-peers.etcd.svc.cluster.local:2380
            - "--initial-cluster=\
              etcd-0=http://etcd-0.etcd-peers.etcd.svc.cluster.local:2380,\
              etcd-1=http://etcd-1.etcd-peers.etcd.svc.cluster.local:2380,\
              etcd-2=http://etcd-2.etcd-peers.etcd.svc.cluster.local:2380"
