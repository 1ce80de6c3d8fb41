title: All mail servers are killed
description: >-
  SIGKILL for every mail server in quick succession; their supervisor restarts them. Every acknowledged mail is
  on the disk of Postfix or Dovecot.
tags: [dovecot, postfix, mailfront, webmail, kill, with-mail]
extensions: [{name: chaosblink, ends: by-itself, redundant_with: [postfix, mailfront, webmail], round_takes_s: 75}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

method:
  - type: action
    name: kill Dovecot
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: dovecot/*, stays_down: true}}
    pauses: {after: 2} # so that Postfix dies with mail in its queue, even at the slowest pace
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
