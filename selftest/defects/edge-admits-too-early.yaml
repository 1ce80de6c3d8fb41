title: The edge trusts /debug/ready, so a node that returns gets logins before its REST API works
patches:
  - file: platform/chart/files/edge/nodes.lua
    old: '{"/healthz", "/admin/v1/healthz", "/auth/v1/healthz", "/management/v1/healthz", "/system/v1/healthz"}'
    new: '{"/debug/ready"}'
experiment: identity-node-kill
load: "22"
rounds: 3
breaks: no-login-fails-but-those-in-flight
finds: [{what: logins_failed, errors: ':503'}]
