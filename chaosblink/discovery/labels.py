"""What `chaosblink describe` knows about the labels and Services of any chart or operator."""

from __future__ import annotations

import re

CHANGING = re.compile("hash$|version$|chart$|active$|sealed$|initialized$|standby$|pod-name$|pod-index$")
"""Labels that change with an upgrade or a failover."""
FOLLOWERS = ("replica", "slave", "standby")
ROLES = ("master", "primary", "leader", *FOLLOWERS)
"""Values of labels that change with a failover."""
WRITES = re.compile(r"-rw$|primary|master|active|leader")
"""Services with such names lead to the server that accepts writes."""
READS = re.compile(r"-(ro|r|repl|replicas?|read|readonly|standbys?|slaves?)$")
"""Services with such names lead to servers that refuse writes."""
LOGIN_PORTS = (3000,)
"""The ports of a login page that runs in pods of its own."""
