title: A restore uses an old backup instead of the newest
values: [backup.enabled=true]
patches:
  - {file: platform/chart/files/backup/settings.sh, old: "latest' | tail -n 1", new: "latest' | sed -n 1p"}
experiment: every-store-lost
breaks: backups-bring-back
because: 'redis-\d: \d+ lost'
