title: Both servers of a Redis set may run on one node
patches:
  - {file: platform/chart/values.yaml, old: "separateNodes: true", new: "separateNodes: false"}
test: tests/blinkchamber/chart/test_values.py
breaks: test_a_master_and_its_replica_never_share_a_node
because: requiredDuringScheduling
configuration: true
ci: chart
