spec:
  containers:
    - name: kube-apiserver
      env: [{name: GOMAXPROCS, value: "1"}, {name: GOGC, value: "200"}]
      readinessProbe: {periodSeconds: 10}
      resources: {requests: {cpu: 100m}}
