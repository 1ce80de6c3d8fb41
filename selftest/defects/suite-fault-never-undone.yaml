title: A frozen server is never thawed
patches:
  - {file: chaosblink/faults/local_verbs.py, old: "self.prepare_thaw()()", new: pass}
  - {file: chaosblink/injection/driver.py, old: HEAL_TIMEOUT_S = 30.0, new: HEAL_TIMEOUT_S = 3.0} # only saves time
experiment: vault-leader-freeze
wait_s: 5
breaks: fault-is-gone
because: are stopped \(state T\)
