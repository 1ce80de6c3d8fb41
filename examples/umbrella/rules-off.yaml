rules_off:
  vault-auto-unseal: Our operators hold Shamir's keys, and unseal a restarted server by hand
