title: Identity's Vault policy covers every secret
patches:
  - {file: platform/chart/files/vault/policy-zitadel.hcl, old: secret/data/zitadel/*, new: secret/data/*}
suite: vault
breaks: vault/the-policies-of-zitadel-deny
because: answered (200|404)
ci: conformance
