"""The verbs for containers, machines and processes. `on_hosts` has their driver."""
