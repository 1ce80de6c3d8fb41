# The definition of stock and registry-free clusters: one control plane and three workers. The worker labelled `suite`
# runs the suite itself, so it never gets a fault. create.sh replaces the ${...}.
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
networking:
  podSubnet: 198.19.64.0/18
  serviceSubnet: 198.19.128.0/18
  # not every kernel has the modules for ipvs and nftables
  kubeProxyMode: iptables
kubeadmConfigPatches:
  # A dead node is detected in 16 s instead of 57 s, so that "node lost" measures the platform, not the grace period.
  # One control plane needs no election, and its programs would exit whenever a busy machine delays their lease.
  # Without an apiVersion, kind adapts the map to the node image's kubeadm API.
  - |
    kind: ClusterConfiguration
    controllerManager:
      extraArgs: {node-monitor-period: 2s, node-monitor-grace-period: 16s, leader-elect: "false"}
    scheduler:
      extraArgs: {leader-elect: "false"}
    etcd:
      local:
        extraArgs: {heartbeat-interval: "500", election-timeout: "5000"}
  # Four kubelets share the machine with the platform, so they read their containers' statistics less often.
  # The patches come from frugal/, which create.sh mounts.
  - |
    kind: InitConfiguration
    patches: {directory: /etc/kubeadm-patches}
    nodeRegistration:
      kubeletExtraArgs: {housekeeping-interval: 30s}
  - |
    kind: JoinConfiguration
    nodeRegistration:
      kubeletExtraArgs: {housekeeping-interval: 30s}
  # Many kills must not lead to a back-off of minutes; cgroup v1 must be allowed explicitly.
  # No pod limits its local storage, so the kubelets need not collect all statistics every ten seconds.
  - |
    kind: KubeletConfiguration
    failCgroupV1: false
    localStorageCapacityIsolation: false
    featureGates: {KubeletCrashLoopBackOffMax: true}
    crashLoopBackOff: {maxContainerRestartPeriod: 1s}
nodes:
  - role: control-plane
    extraMounts: ${MOUNTS_control-plane}
  - role: worker
    extraMounts: ${MOUNTS_worker}
  - role: worker
    extraMounts: ${MOUNTS_worker2}
  - role: worker
    labels: {chaosblink.io/suite: "true"}
    extraMounts: ${MOUNTS_worker3}
