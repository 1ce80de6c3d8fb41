name: ${component}-leader-thaws
event: ${the_server} is frozen, and thaws when another server leads
description: >-
  The old leader resumes in the middle of its own replacement, with clients that still wait for its answers.
hits: [leader]
tags: [freeze, staged, one-component, ended-at-a-stage, held-then-undone]
ends: by-itself
configuration: {stage: promoting, delay: 0}
steps:
  - name: freeze ${the_server} and thaw it at the stage
    action: staged
    arguments: {victim: "${victim}", ttl: "${ttl}", stage: "${stage}", delay_s: "${delay}", fault: pause, then: revert}
