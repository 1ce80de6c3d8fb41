# What the engine also asks when any server of a platform file is taken away. promises.yaml explains the keys.

promises:
  - id: served$suffix
    name: served-without
    sentence: Users are still served after $event
    component: $component
    applies_to: {tags: [taken-away], except: [may-stop-service]}
    checker: served_without
    bound: 0
    unit: clients that were not served
    reason: A server without which users are not served is a single point of failure.

  - id: $name-writes-within$suffix
    like: writes-back
    sentence: Writes to $name succeed again within {bound} after $event
    component: $name
    applies_to: {tags: [taken-away], except: [may-stop-service]}
    needs: {}
    for_each: store
    arguments: {paths: [$path/persistent, $path/fresh]}
    reason: $name.back_within
    bound_key: $name.back_within

  - id: applications-within$suffix
    like: applications-back
    applies_to: {tags: [taken-away], except: [may-stop-service]}
    needs: {stock_clients: true}
    arguments: {stores: bystanders} # no single store is under fault
    reason: The longest back_within of all stores

  - id: $name-loss-is-bounded$suffix
    like: loss-is-bounded
    component: $name
    applies_to: {tags: [taken-away]}
    needs: {}
    for_each: lossy_store
    arguments: {stores: $name, side: $side, copies: $copies}
    reason: $name.may_lose

  # An accepted single point of failure
  - id: accepted$suffix
    like: served-without
    sentence: The run shows whether users are served after $event
    applies_to: {tags: [may-stop-service]}
    arguments: {accepted: true}
    reason: It is in accepted_single_points, so service may stop until it returns.

  - id: $name-writes-after-return$suffix
    name: writes-back-after-return
    sentence: After $event, writes to $name succeed again within {bound} of its return
    component: $name
    applies_to: {tags: [may-stop-service]}
    for_each: store
    checker: after_heal
    arguments: {paths: [$path/persistent, $path/fresh]}
    bound: back_within
    unit: ms after the fault
    reason: back_within
    bound_key: back_within

  - id: $name-after-return$suffix
    like: writes-back-after-return
    sentence: After $event, the path $name answers again within {bound} of its return
    for_each: path
    arguments: {paths: [$path]}

  - id: logins-after-return$suffix
    like: writes-back-after-return
    sentence: After $event, logins succeed again within {bound} of its return
    component: identity
    needs: {logins: true}
    for_each: null
    arguments: {paths: [login]}
