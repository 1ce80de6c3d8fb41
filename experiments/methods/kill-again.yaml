name: ${component}-kill-again
event: ${the_server} and then the next one are killed
description: SIGKILL for the leader and, as soon as a server leads again, for that one too. Both restart at once.
hits: [leader]
only_if_named: true
tags: [kill, again, one-component, restarted]
kills: true
ends: after-the-restart
steps:
  - type: action
    name: kill ${the_server}
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: "${victim}", ttl: "${ttl}"}}
  - type: probe
    name: there is a new leader
    provider:
      type: python
      module: chaosblink.probes
      func: becomes_led
      arguments: {component: "${component}", within: "${redundant_within}"}
  - type: action
    name: kill the new leader
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: "${victim}", ttl: "${ttl}"}}
