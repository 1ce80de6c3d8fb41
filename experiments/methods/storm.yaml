name: storm
event: random faults hit the stores
description: >-
  Every 30 s, faults drawn from the seed hit one server each in two stores. The next wave waits until the platform has
  recovered.
tags: [storm]
ends: by-itself
steps:
  - name: inject the waves of the storm
    action: storm
    module: chaosblink.runs.storm
    arguments: {seconds: 150, recovers_within: "${recovers_within}"}
