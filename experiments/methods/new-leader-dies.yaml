name: ${component}-new-leader-dies
event: ${the_server} and then its successor are killed
description: SIGKILL for the leader, and for the server that replaces it in the middle of the failover.
hits: [leader]
tags: [kill, staged, one-component, second-at-a-stage]
kills: true
ends: after-the-restart
configuration: {stage: promoting, delay: 0}
steps:
  - name: kill ${the_server}, and its successor at the stage
    action: staged
    arguments: {victim: "${victim}", ttl: "${ttl}", stage: "${stage}", delay_s: "${delay}", fault: kill, then: kill, whom: candidate}
