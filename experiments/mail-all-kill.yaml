title: All mail servers are killed
description: >-
  SIGKILL for every mail server in quick succession; their supervisor restarts them. Every acknowledged mail is
  on the disk of Postfix or Dovecot.
tags: [dovecot, postfix, mailfront, webmail, kill, with-mail]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 75}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

steady-state-hypothesis:
  title: All mail servers are up, logins succeed
  probes:
    - type: probe
      name: the platform is steady
      tolerance: true
      provider:
        type: python
        module: chaosblink.probes
        func: steady
        arguments: {components: [dovecot, postfix, mailfront, webmail]}

method:
  - type: action
    name: kill Dovecot
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: dovecot/*, stays_down: true}}
    pauses: {after: 0.5} # so that Postfix dies with acknowledged mail in its queue
  - type: action
    name: kill every Postfix
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: postfix/*}}
  - type: action
    name: let Dovecot start
    provider: {type: python, module: chaosblink.actions, func: revert, arguments: {victim: dovecot/*}}
  - type: action
    name: kill every front
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: mailfront/*}}
  - type: action
    name: kill every webmail
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: webmail/*}}
  - type: probe
    name: dovecot is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: dovecot, within: 30}}
  - type: probe
    name: postfix is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: postfix, within: 30}}
  - type: probe
    name: mailfront is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: mailfront, within: 30}}
  - type: probe
    name: webmail is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: webmail, within: 30}}
