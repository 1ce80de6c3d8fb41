name: ${server}-pod-delete
event: the pod of ${the_server} is deleted
description: The pod is deleted as a person or an upgrade would, and its controller creates another one.
hits: [leader, follower, server]
tags: [pod, kubernetes, one-component]
leader_tags: [leader-goes-once, leader-pod-deleted]
other_tags: [leader-untouched]
ends: by-itself
steps:
  - name: delete the pod
    action: pod_delete
    arguments: {victim: "${victim}", ttl: "${ttl}"}
