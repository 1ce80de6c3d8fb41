title: A Postfix server is killed
description: >-
  SIGKILL for every process of one of the two Postfix servers, drawn by the seed; it stays down for 5 s. The fronts send
  new mail to the other. Mail that the dead one had acknowledged is in its queue, and is delivered after its restart.
tags: [postfix, dovecot, kill, with-mail]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 75}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

steady-state-hypothesis:
  title: Every Postfix greets, mailboxes can be read, logins succeed
  probes:
    - type: probe
      name: the platform is steady
      tolerance: true
      provider: {type: python, module: chaosblink.probes, func: steady, arguments: {components: [postfix, dovecot]}}

method:
  - type: action
    name: kill one Postfix
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: postfix/any, stays_down: true}}
    pauses: {after: 5}
  - type: action
    name: let it run again
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: postfix is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: postfix, within: 30}}
  - type: probe
    name: dovecot is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: dovecot, within: 30}}
