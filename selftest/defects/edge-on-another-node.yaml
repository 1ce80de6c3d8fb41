title: Clients use an edge on another node, and hang when that node is lost
patches:
  - {file: platform/chart/values.yaml, old: "everyNode: true", new: "everyNode: false"}
test: tests/blinkchamber/chart/test_values.py
breaks: test_clients_use_the_edge_on_their_own_node
because: PreferSameNode
configuration: true
ci: chart
