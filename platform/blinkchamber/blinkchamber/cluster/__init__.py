"""BlinkChamber on a Kubernetes cluster: its release and its objects."""
