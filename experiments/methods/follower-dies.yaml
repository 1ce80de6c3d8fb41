name: ${component}-follower-dies
event: ${the_server} and then a follower are killed
description: SIGKILL for the leader, and in the middle of the failover for a server that does not replace it.
hits: [leader]
tags: [kill, staged, one-component, second-at-a-stage]
kills: true
ends: after-the-restart
configuration: {stage: promoting, delay: 0}
steps:
  - name: kill ${the_server}, and a follower at the stage
    action: staged
    arguments: {victim: "${victim}", ttl: "${ttl}", stage: "${stage}", delay_s: "${delay}", fault: kill, then: kill, whom: follower}
