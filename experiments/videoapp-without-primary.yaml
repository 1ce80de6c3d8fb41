title: The PostgreSQL primary is killed while users upload videos
description: >-
  SIGKILL for the primary in which the application keeps its state. Uploads fail until another server leads and the
  application's pool has dropped its dead connections. The application is not restarted, and every acknowledged upload
  is there.
tags: [videoapp, postgresql, kill, with-uploads]
extensions: [{name: chaosblink, ends: by-itself, redundant_with: [postgresql, pgpool, volume], round_takes_s: 70}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

method:
  - type: action
    name: kill the PostgreSQL primary
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: postgresql/primary}}
