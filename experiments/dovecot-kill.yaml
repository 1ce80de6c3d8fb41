title: Dovecot is killed
description: >-
  SIGKILL for every process of the one server that keeps all mailboxes; its supervisor restarts it. Mail cannot be read
  meanwhile. Postfix still accepts it and delivers it from its queue later; a mail whose acknowledgement was cut off is
  sent again and recognised as a duplicate.
tags: [dovecot, postfix, kill, with-mail]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 70}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

steady-state-hypothesis:
  title: Mailboxes can be read, every Postfix greets, logins succeed
  probes:
    - type: probe
      name: the platform is steady
      tolerance: true
      provider: {type: python, module: chaosblink.probes, func: steady, arguments: {components: [dovecot, postfix]}}

method:
  - type: action
    name: kill Dovecot
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: dovecot/*}}
  - type: probe
    name: dovecot is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: dovecot, within: 30}}
  - type: probe
    name: postfix is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: postfix, within: 30}}
