"""Servers in a Kubernetes cluster: the API, the suite's own objects, and the pods that a platform file names."""
