# The common part of every server; start.sh adds $DATA/instance.hcl with addresses, paths and peers.
ui = true

# OpenBao's standbys answer reads from their own copy, so that every replica can be checked after a fault. A client that
# needs to read its own writes asks the active node (the edge routes there) or sends X-Vault-Index.
disable_standby_reads = false

# A supervisor restarts a server that lost its token or storage; a short default limits forgotten tokens.
default_lease_ttl = "1h"
max_lease_ttl = "768h"

telemetry {
  # Long enough for a scrape interval of a minute to see every gauge of the last hour.
  prometheus_retention_time = "1h"
  disable_hostname = true
}

# OpenBao creates audit devices only from its configuration, and compares it with Raft's data on every unseal: a server
# whose path differs by one letter never gets past "read-only post-unseal setup" and can never lead. Hence a path
# relative to the working directory ($DATA), the same text on every server.
audit "file" "file" {
  options {
    file_path = "audit.log"
    mode = "0600"
  }
}
# A leader that cannot audit refuses every request, but keeps leading. One working device is enough, so start.sh links
# this file to another disk. On standard output, the entries would push the server's own messages out of its log.
audit "file" "spare" {
  options {
    file_path = "audit-spare.log"
    mode = "0600"
  }
}
enable_response_header_raft_node_id = true
