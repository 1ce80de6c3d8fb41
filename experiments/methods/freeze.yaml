name: ${server}-freeze
event: ${the_server} is frozen
description: >-
  Every process of the server stands still. Its port still accepts connections and never answers. A leader that resumes
  does not know that it was replaced, and must not acknowledge any write.
hits: [leader, follower, server]
tags: [freeze, one-component]
leader_tags: [leader-returns]
other_tags: [leader-untouched]
ends: after-the-failover
steps:
  - name: freeze ${the_server}
    action: pause
    arguments: {victim: "${victim}", ttl: "${ttl}"}
