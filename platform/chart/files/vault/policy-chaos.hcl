# The suite's own writers and readers: their own folder.
path "secret/data/chaos/*" {
  capabilities = ["create", "read", "update", "delete", "list"]
}

path "secret/metadata/chaos/*" {
  capabilities = ["create", "read", "update", "delete", "list"]
}

# The ids and secrets with which the suite logs users in.
path "secret/data/zitadel/login-client" {
  capabilities = ["read"]
}

# The leader and the voters, which the suite asks of each server.
path "sys/storage/raft/autopilot/state" {
  capabilities = ["read"]
}

path "sys/storage/raft/configuration" {
  capabilities = ["read"]
}

# The settings that the conformance rules judge. None of them is a secret.
path "sys/config/state/sanitized" {
  capabilities = ["read"]
}

path "sys/ha-status" {
  capabilities = ["read"]
}

path "sys/storage/raft/autopilot/configuration" {
  capabilities = ["read"]
}
