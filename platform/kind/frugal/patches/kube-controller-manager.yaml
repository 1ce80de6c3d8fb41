spec:
  containers:
    - name: kube-controller-manager
      env: [{name: GOMAXPROCS, value: "1"}, {name: GOGC, value: "200"}]
      resources: {requests: {cpu: 20m}}
