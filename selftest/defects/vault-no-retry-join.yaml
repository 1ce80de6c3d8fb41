title: Vault's nodes were joined once and have no `retry_join`
command: chaosblink exec vault-0 sh -c 'sed -i "/^.(retry_join)$/d" "$FILES/start.sh"'
experiment: vault-standby-disk-loss
wait_s: 32
breaks: redundant-after-an-empty-disk
finds: [{what: not_redundant, detail: sealed|initiali}]
