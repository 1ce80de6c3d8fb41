title: Vault has no disruption budget
patches:
  - file: platform/chart/templates/vault.yaml
    old: '{{ include "blinkchamber.budget"'
    new: '{{ $unused := include "blinkchamber.budget"'
test: tests/blinkchamber/chart/test_promises.py
breaks: test_every_workload_has_a_budget_that_lets_one_pod_go
because: vault assert 0 == 1
configuration: true
ci: chart
