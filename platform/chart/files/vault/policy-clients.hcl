# Stores the ids and secrets that a real ZITADEL generates for the suite.
path "secret/data/zitadel/login-client" {
  capabilities = ["read", "update"]
}
