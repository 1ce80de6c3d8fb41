name: storm
event: random faults hit the stores
description: >-
  Every 30 s, faults drawn from the seed hit one server each in two stores. The next wave waits until the platform has
  recovered.
tags: [storm]
ends: by-itself
steps:
  - type: action
    name: inject the waves of the storm
    provider:
      type: python
      module: chaosblink.runs.storm
      func: storm
      arguments: {seconds: 150, recovers_within: "${recovers_within}"}
