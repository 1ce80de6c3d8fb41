name: ${component}-node-kill
event: ${the_server} is killed
description: SIGKILL for one of several equal nodes, which then restarts. The others must take over its requests.
hits: [server]
only_for: [identity]
tags: [kill, default, one-component]
kills: true
ends: after-the-restart
steps:
  - name: kill ${the_server}
    action: kill
    arguments: {victim: "${victim}", ttl: "${ttl}"}
