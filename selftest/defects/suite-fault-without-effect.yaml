title: The kill never takes effect
patches:
  - {file: chaosblink/faults/local_verbs.py, old: "signal_pidfds(handles, signal.SIGKILL)", new: "signal_pidfds(handles, signal.SIGCONT)"}
  - {file: chaosblink/faults/local_verbs.py, old: self.kill_newborn(), new: pass}
experiment: redis-replica-kill
breaks: fault-bites
verdict: unknown
because: still alive after SIGKILL
