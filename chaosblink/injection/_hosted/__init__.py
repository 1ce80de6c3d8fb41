"""The faults of containers, machines and processes. `on_hosts` has their driver and their public names."""
