title: A mail front is killed
description: >-
  SIGKILL for one of the two fronts, drawn by the seed; it stays down for 5 s. A mail program that one address refuses
  tries the other, as with a DNS name that has two A records; only connections through the dead front may fail.
tags: [mailfront, dovecot, kill, with-mail]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 75}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

steady-state-hypothesis:
  title: Every front serves, mailboxes can be read, logins succeed
  probes:
    - type: probe
      name: the platform is steady
      tolerance: true
      provider: {type: python, module: chaosblink.probes, func: steady, arguments: {components: [mailfront, dovecot]}}

method:
  - type: action
    name: kill one front
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: mailfront/any, stays_down: true}}
    pauses: {after: 5}
  - type: action
    name: let it run again
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: mailfront is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: mailfront, within: 30}}
  - type: probe
    name: dovecot is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: dovecot, within: 30}}
