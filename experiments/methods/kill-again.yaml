name: ${component}-kill-again
event: ${the_server} and then the next one are killed
description: SIGKILL for the leader and, as soon as a server leads again, for that one too. Both restart at once.
hits: [leader]
only_if_named: true
tags: [kill, again, one-component, restarted]
kills: true
ends: after-the-restart
steps:
  - name: kill ${the_server}
    action: kill
    arguments: {victim: "${victim}", ttl: "${ttl}"}
  - name: there is a new leader
    probe: becomes_led
    arguments: {component: "${component}", within: "${redundant_within}"}
  - name: kill the new leader
    action: kill
    arguments: {victim: "${victim}", ttl: "${ttl}"}
