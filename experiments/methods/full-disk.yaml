name: ${server}-full-disk
event: the disk of ${the_server} is full
description: >-
  The leader's data files cannot grow, although no real disk is filled. Another server must take over, and
  the old leader must catch up when there is space again.
hits: [leader]
only_if_named: true
tags: [disk, one-component, leader-impaired, held-until-served]
ends: after-its-steps
steps:
  - name: fail the disk writes of ${the_server}
    action: full_disk
    arguments: {victim: "${victim}", ttl: "${ttl}"}
    pauses: {after: 15}
  - name: the clients are served, or the bound has passed
    probe: clients_are_served
