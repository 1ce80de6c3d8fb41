title: Events are acknowledged before they are delivered
patches:
  - file: platform/eventrelay/eventrelay/delivery.py
    old: fresh = inbox.deliver(
    new: self._consumer.done(taken); fresh = inbox.deliver(
experiment: eventrelay-consumer-kill
breaks: every-event-is-delivered
because: \d+ lost
rounds: 2
