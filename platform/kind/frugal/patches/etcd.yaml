spec:
  containers:
    - name: etcd
      env: [{name: GOMAXPROCS, value: "1"}, {name: GOGC, value: "200"}]
      readinessProbe: {periodSeconds: 10}
      resources: {requests: {cpu: 40m}}
