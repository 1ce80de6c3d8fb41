title: An empty Redis replica can be promoted
patches:
  - {file: platform/chart/files/redis/start.sh, old: "note_emptiness() {", new: "note_emptiness() { return 0;"}
experiment: redis-replica-disk-loss-without-master
breaks: redis-empty-disk-loss-is-bounded
finds: [{what: lost, count: '\d{3}'}]
rounds: 3
