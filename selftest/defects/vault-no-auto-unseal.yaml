title: Vault does not unseal itself
values: [vault.env.VAULT_AUTO_UNSEAL=false]
experiment: vault-leader-kill
breaks: vault-redundant-again
finds: [{what: not_redundant, detail: sealed}]
