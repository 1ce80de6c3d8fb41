title: An empty Redis replica can be promoted
patches:
  - {file: platform/chart/files/redis/start.sh, old: "note_emptiness() {", new: "note_emptiness() { return 0;"}
experiment: redis-replica-disk-loss-without-master
breaks: redis-empty-disk-loss-is-bounded
because: '\d{3,} of \d+ acknowledged writes lost'
rounds: 3
