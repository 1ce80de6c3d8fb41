title: A lone Redis master leaves no record, so a server that has missed its writes can replace it
patches:
  - {file: platform/chart/files/redis/lease.pl, old: "record($own, @views) if most { !is_foreign($_) } @heard;", new: ""}
  - {file: platform/chart/files/redis/lease.pl, old: "if (most { is_own($_) } @views) {\n        keep_role(1);", new: "if (@views) {"}
experiment: redis-lone-master-dies
breaks: redis-plain-loss-after-two
because: \d{3,} of \d+ plain writes lost
