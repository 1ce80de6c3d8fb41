name: ${component}-switchover-again
event: ${the_server} hands over twenty times in a row
description: Each leader hands over as soon as the store is redundant again, as in a week of releases.
hits: [leader]
only_if_named: true
tags: [switchover, one-component, many-switchovers]
ends: by-itself
steps:
  - name: have ${the_server} hand over
    action: switchover
    arguments: {victim: "${victim}", ttl: "${ttl}", times: 20}
