title: Vault does not unseal itself
values: [vault.env.VAULT_AUTO_UNSEAL=false]
experiment: vault-leader-kill
wait_s: 17
breaks: vault-redundant-again
finds: [{what: not_redundant, detail: sealed}]
