title: Postfix acknowledges mail that is not on disk
values: [mail.enabled=true]
patches: # like a queue in memory, it does not survive a restart
  - file: platform/chart/files/postfix/start.sh
    old: exec postfix
    new: find "$DATA/queue" -type f -regex '.*/queue/\(incoming\|active\|deferred\)/.*' -delete; exec postfix
experiment: mail-all-kill
breaks: every-mail-arrives-once
because: \d+ lost
