# Vault's own promises; judgement/promises.yaml explains the keys.
for_own_experiments:
  - id: own-vault-loses-nothing
    sentence: Vault loses no acknowledged write
    component: vault
    checker: durability
    arguments: {stores: vault, copies: {}}
    bound: 0
    unit: writes
    reason: Two servers have every acknowledged write.
    source: "Vault: Raft storage"
