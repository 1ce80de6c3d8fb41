title: An event consumer is killed in the middle of a batch
description: >-
  SIGKILL for the consumer in the middle of a batch: it has taken the events from their list and begun the work, but not
  committed it. The batch is still in the processing list, and the restarted consumer begins with it. Each event must
  take effect once, in order.
tags: [eventrelay, kill, one-component]
contributions: {reliability: high, availability: medium}
extensions: [{name: chaosblink, ends: by-itself, round_takes_s: 60}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

method:
  - type: action
    name: kill the consumer in the middle of a batch
    provider: {type: python, module: chaosblink.actions, func: kill_mid_batch, arguments: {victim: eventrelay/consumer}}
