name: ${component}-partition-heals
event: ${the_server} is cut off until another server leads
description: Clients still reach the old leader, and its peers do again in the middle of its replacement.
hits: [leader]
tags: [partition, staged, one-component, ended-at-a-stage, held-then-undone]
ends: by-itself
configuration: {stage: promoting, delay: 0}
steps:
  - name: cut ${the_server} off and mend the network at the stage
    action: staged
    arguments: {victim: "${victim}", ttl: "${ttl}", stage: "${stage}", delay_s: "${delay}", fault: isolate, then: revert}
