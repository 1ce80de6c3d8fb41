# The chart's values for the kind cluster in cluster.yaml.
scheduling:
  avoidSuiteNode: true # the worker labelled chaosblink.io/suite never gets a fault
  tolerateControlPlane: true # three instances need two workers and the control plane
# CPU requests are weights when the machine is full. A new primary must log all its clients in before they give up, and
# the optional servers must still fit on nodes of two cores.
resources:
  postgresql: {requests: {cpu: 500m}}
  server: {requests: {cpu: 10m}}
# The machine's size determines which components are deployed (chaosblink/platforms/capacity.py).
