name: ${server}-pod-force
event: the pod of ${the_server} is deleted by force
description: >-
  The pod is deleted without a grace period. Its controller may create the next one while the old one still runs.
hits: [leader, follower, server]
tags: [pod, force, kubernetes, one-component]
leader_tags: [leader-goes-once, leader-pod-deleted]
other_tags: [leader-untouched]
ends: by-itself
steps:
  - name: delete the pod by force
    action: pod_delete
    arguments: {victim: "${victim}", ttl: "${ttl}", force: true}
