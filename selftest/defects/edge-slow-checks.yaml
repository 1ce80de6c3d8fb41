title: The edge checks its servers every 10 s
patches:
  - file: platform/chart/files/edge/haproxy.cfg
    old: inter 1s fastinter 250ms downinter 500ms
    new: inter 10s fastinter 10s downinter 10s
experiment: vault-leader-kill
# The outage itself depends on when the next check is due, and may be short.
breaks: vault-configured-bound
because: settings allow an outage of 1\d{4} ms
configuration: true
