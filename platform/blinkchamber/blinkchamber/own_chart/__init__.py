"""`chaosblink run --chart` and `set-up`: installs a user's own Helm chart on kind, prepares its servers and tests it.

run.py creates the cluster, and steps.py has what follows, in order.
"""
