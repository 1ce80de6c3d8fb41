"""`chaosblink watch`: an ordinary round, in which the user's own maintenance takes the place of the fault.

The round never starts the maintenance. It says in a `mailbox` that it is ready, and then records what arrives there.
On the other side is the user's `command`, or a test's `with` block. So no retry of a round can repeat either of them.

`definition` has the experiment and its promises, `steps` is its method, and `runs/_maintenance.py` gives it to a run.
"""
