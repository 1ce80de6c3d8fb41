title: The kill never takes effect
patches:
  - {file: chaosblink/faults/local_verbs.py, old: "send(handles, signal.SIGKILL)", new: "send(handles, signal.SIGCONT)"}
  - {file: chaosblink/faults/local_verbs.py, old: self.kill_newborn(), new: pass}
experiment: redis-replica-kill
breaks: fault-bites
verdict: unknown
because: still alive after SIGKILL
