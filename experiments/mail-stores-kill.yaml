title: PostgreSQL and Redis lose their leaders while mail is sent
description: >-
  SIGKILL for the PostgreSQL primary, which stores the list of mailboxes, and for the master of the first Redis set,
  which stores the webmail's sessions, while people send mail. Senders that cannot be checked are refused for a while;
  every acknowledged mail arrives.
tags: [postgresql, redis, dovecot, kill]
extensions: [{name: chaosblink, ends: by-itself, redundant_with: [redis, dovecot], round_takes_s: 75, also_used: [dovecot/fresh]}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

method:
  - type: action
    name: kill the PostgreSQL primary
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: postgresql/primary}}
  - type: action
    name: kill the Redis master
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: redis/master@1}}
