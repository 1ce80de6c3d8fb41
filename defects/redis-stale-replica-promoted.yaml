title: A Redis server that has missed writes can be promoted
patches:
  - {file: platform/chart/files/redis/lease.pl, old: "keep_role($is_current ? 0 : 1);", new: "keep_role(0);"}
experiment: redis-lone-master-dies
breaks: redis-plain-loss-after-two
because: \d{3,} of \d+ plain writes lost
