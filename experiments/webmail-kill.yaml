title: A webmail server is killed
description: >-
  SIGKILL for one of the two webmails, drawn by the seed; it stays down for 5 s. The fronts then use the other one, both
  for pages and to check who may send mail. Sessions are in Redis, so users stay logged in.
tags: [webmail, dovecot, kill, with-mail]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 75}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

steady-state-hypothesis:
  title: Every webmail answers, mailboxes can be read, logins succeed
  probes:
    - type: probe
      name: the platform is steady
      tolerance: true
      provider: {type: python, module: chaosblink.probes, func: steady, arguments: {components: [webmail, dovecot]}}

method:
  - type: action
    name: kill one webmail
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: webmail/any, stays_down: true}}
    pauses: {after: 5}
  - type: action
    name: let it run again
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: webmail is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: webmail, within: 30}}
  - type: probe
    name: dovecot is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: dovecot, within: 30}}
