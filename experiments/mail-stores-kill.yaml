title: PostgreSQL and Redis lose their leaders while mail is sent
description: >-
  SIGKILL for the PostgreSQL primary, which stores the list of mailboxes, and for the master of the first Redis set,
  which stores the webmail's sessions, while people send mail. Senders that cannot be checked are refused for a while;
  every acknowledged mail arrives.
tags: [postgresql, redis, dovecot, kill]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 75, also_used: [dovecot/fresh]}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

steady-state-hypothesis:
  title: PostgreSQL, Redis and the mail are redundant, logins succeed
  probes:
    - type: probe
      name: the platform is steady
      tolerance: true
      provider: {type: python, module: chaosblink.probes, func: steady, arguments: {components: [postgresql, redis, dovecot]}}

method:
  - type: action
    name: kill the PostgreSQL primary
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: postgresql/primary}}
  - type: action
    name: kill the Redis master
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: redis/master@1}}
  - type: probe
    name: postgresql is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: postgresql, within: 90}}
  - type: probe
    name: redis is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: redis, within: 90}}
  - type: probe
    name: dovecot is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: dovecot, within: 90}}
