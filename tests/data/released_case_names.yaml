# The name that each promise's test case had in the junit.xml of a release. CI systems track a test by its name.
local:
  vault-writes-back: Vault accepts writes again within 8 s after its leader is killed
  postgresql-writes-back: PostgreSQL accepts writes again within 12 s after its primary is killed
  redis-writes-back: A Redis set accepts writes again within 6 s after its master is killed
  vault-switchover-writes-back: Vault accepts writes again within 4 s after its leader was asked to hand over
  postgresql-switchover-writes-back: PostgreSQL accepts writes again, and logins succeed, within 6 s after its primary was asked to hand over
  redis-switchover-writes-back: A Redis set accepts writes again within 3 s after its master was asked to hand over
  every-switchover-is-short: In twenty planned changes in a row neither writes nor logins are ever away for more than 6 s
  vault-switchover-is-cheap: A planned change of Vault's leader keeps writes away for at most half as long as its crash does
  postgresql-switchover-is-cheap: A planned change of PostgreSQL's primary keeps writes away for at most half as long as its crash does
  redis-switchover-is-cheap: A planned change of a Redis master keeps writes away for at most half as long as its crash does
  vault-applications-back: An application with a kept hvac session writes to Vault again within 8 s, without a restart
  postgresql-applications-back: Applications with psycopg's pool and with SQLAlchemy write again within 12 s, without a restart
  redis-applications-back: Applications with redis-py, through the edge and through Sentinel, write again within 6 s, without a restart
  vault-configured-bound: Vault's live configuration allows no outage above 8 s
  postgresql-configured-bound: PostgreSQL's, repmgr's and PgPool's live configuration allows no outage above 12 s
  redis-configured-bound: Redis' and Sentinel's live configuration allows no outage above 6 s
  below-configured-bound: No measured outage exceeds the bound computed from the live configuration
  nothing-acknowledged-is-lost: No acknowledged write is lost, no refused one appears, and none appears twice, on any server
  bystanders-lose-nothing: No acknowledged write on any other store is lost, refused yet there, or there twice
  one-leader-acknowledges: Nothing is acknowledged by an old leader after the new leader's first acknowledgement
  one-failover: One fault causes one leader change, by failover or by restart in place, and no second
  one-failover-while-held: A leader that is frozen or cut off is replaced once, and leads no more when it is back
  old-leader-steps-down: A leader that was replaced stops saying that it leads within 15 s after it is back
  an-empty-disk-loses-nothing: No acknowledged write is lost when a server comes back with an empty disk
  an-empty-disk-alone-loses-nothing: No acknowledged write is lost when a server comes back empty while its leader is away, or after it
  writes-go-on-beside-an-empty-disk: Writes are never away for more than 6 s when a server comes back with an empty disk
  writes-back-after-an-empty-disk-alone: Writes are back within 40 s after a leader was taken away for 10 s beside an empty disk
  redundant-after-an-empty-disk: Full redundancy is back within 60 s after a server came back with an empty disk
  backups-bring-back: All that was acknowledged before a backup comes back from it, nothing refused and nothing twice
  backups-are-quick: Every store can be read again within 52 s from its backup alone
  alert-reaches-the-receiver: The alert for a dead server reaches the receiver within 74 s, once, ends with the fault, and no other comes
  standbys-keep-up: By the platform's own metrics no standby is ever more than 30 s behind when its primary changes
  no-login-fails-without-vault: No login fails because the Vault leader is killed
  logins-recover-with-postgresql: Logins succeed again within 12 s after the PostgreSQL primary is killed
  no-login-fails-without-cache: No login fails because a Redis master is killed
  no-login-fails-but-those-in-flight: "An identity node is killed or its pod deleted: no login fails but those open at that moment"
  no-login-fails-while-identity-is-scaled: No login fails while an identity node is added and taken away again
  no-pod-is-made-without-its-secrets: While the injector is away the API refuses to make an identity pod
  identity-redundant-after-the-injector: Every identity node is ready again within 60 s after the injector is back
  no-login-fails-while-tokens-are-revoked: No login fails while identity's tokens for Vault are revoked and while its pods are replaced for new ones
  no-login-fails-while-certificates-change: No login fails while the CA and every certificate are replaced
  bystanders-keep-writing: Writes on stores not under fault go on without one failure
  vault-redundant-again: Vault has three voters again within 30 s
  postgresql-redundant-again: Both PostgreSQL standbys stream from the new primary again within 60 s
  redis-redundant-again: The Redis set has a master and an attached replica again within 30 s
  identity-redundant-again: Both identity nodes are ready again within 30 s
  postgresql-survives-a-standby: PostgreSQL accepts writes again within 5 s after a standby is killed or its node drained
  logins-recover-with-a-standby: Logins succeed again within 5 s after a PostgreSQL standby is killed
  postgresql-survives-a-pgpool: PostgreSQL accepts writes again within 3 s after a PgPool is killed
  logins-recover-with-a-pgpool: Logins succeed again within 3 s after a PgPool is killed
  no-write-notices-a-standby: No write fails because a Vault standby is killed
  redis-waits-for-its-replica: A Redis set accepts writes again within 6 s after its replica is killed
  redis-reads-go-on: Reads from the set go on without one failure
  no-write-notices-a-sentinel: No write fails because Sentinels are killed
  writes-survive-an-edge: "An edge is killed: writes through the edges are away for 0 s at most, but those open at that moment"
  logins-survive-an-edge: Logins succeed again within 3 s after an edge instance is killed
  no-leader-changes: A fault that hits no leader changes none
  nothing-acknowledged-without-majority: While two of three Vault nodes are dead nothing is acknowledged
  vault-writes-back-after-two: Vault accepts writes again within 15 s after a majority of its nodes was killed
  vault-writes-back-with-majority: Vault accepts writes again within 15 s after two dead nodes of three are started again
  postgresql-survives-a-power-cut: PostgreSQL accepts writes again within 30 s after all its servers were killed at once
  logins-recover-after-a-power-cut: Logins succeed again within 30 s after all PostgreSQL servers were killed at once
  postgresql-writes-back-after-two: PostgreSQL accepts writes again within 60 s after its primary and then the new one were killed
  logins-recover-after-two: Logins succeed again within 60 s after the PostgreSQL primary and then the new one were killed
  one-leader-at-a-time-after-two: Nothing is acknowledged by two leaders in turn, also when leadership goes back to the first
  one-leader-at-a-time-while-pods-are-replaced: Nothing is acknowledged by two leaders in turn while every pod is replaced
  one-leader-at-a-time-while-pods-are-replaced-twice: Nothing is acknowledged by two leaders in turn while every pod is replaced, and then once more
  two-faults-two-failovers: Two faults cause at most two leader changes
  redis-survives-a-power-cut: A Redis set accepts writes again within 15 s after all Redis servers were killed at once
  power-cut-loss-is-bounded: "All Redis servers are killed at once: what is lost was acknowledged within 2 s before"
  other-stores-keep-writing: Writes on PostgreSQL and Vault go on without one failure
  no-store-loses-anything: No acknowledged write on any store is lost, refused yet there, or there twice
  vault-writes-back-without-answer: Vault accepts writes again within 8 s after its leader is frozen or cut off
  postgresql-writes-back-without-answer: PostgreSQL accepts writes again within 20 s after its primary is frozen or cut off
  logins-recover-without-answer: Logins succeed again within 20 s after the PostgreSQL primary is frozen or cut off
  redis-writes-back-after-the-fault: A Redis set accepts writes again within 15 s after its frozen or cut-off master is back
  partition-loss-is-bounded: "A Redis master is cut off from its peers: what is lost was acknowledged within 4 s after"
  node-lost-postgresql-writes: PostgreSQL accepts writes again within 30 s after the node under its primary is lost
  node-lost-vault-writes: Vault accepts writes again within 30 s after a node is lost
  node-lost-logins: Logins succeed again within 30 s after the node under PostgreSQL's primary is lost
  node-lost-redis-reads: Every Redis set can be read again within 30 s after a node is lost
  node-back-redis-writes: Every Redis set accepts writes again within 60 s after the lost node is back
  node-lost-postgresql-loses-nothing: No acknowledged write on PostgreSQL is lost, refused yet there, or there twice when a node is lost
  node-lost-vault-loses-nothing: No acknowledged write on Vault is lost, refused yet there, or there twice when a node is lost
  node-lost-redis-loss-is-bounded: "A node is killed: what Redis loses was acknowledged in the second before"
  node-away-redis-loss-is-bounded: "A node is frozen or cut off: what Redis loses was acknowledged within 4 s after"
  no-login-fails-without-control-plane: No login fails because the control plane is lost, but those open at that moment
  node-back-postgresql-redundant: Both PostgreSQL standbys stream again within 120 s after the node is back
  pgpool-redundant-again: Both PgPools follow the primary again within 30 s of the end of the fault
  sentinel-redundant-again: All Sentinels know each other and agree on every master again within 30 s of the end of the fault
  edge-redundant-again: Both edges answer again within 15 s of the end of the fault
  postgresql-redundant-after-two: Both PostgreSQL standbys stream again within 90 s after two kills in a row
  redis-redundant-after-a-power-cut: Every Redis set is complete and agreed on again within 60 s after all servers were killed at once
  redundant-after-the-fault: Full redundancy is back within 60 s after the fault has ended
  every-mail-arrives-once: Every acknowledged mail is in its mailbox, unchanged and once, and no refused one is
  mail-survives-its-stores: Every acknowledged mail arrives, unchanged and once, though PostgreSQL and Redis lose their leaders
  mail-is-taken-again: Mail is taken again within 1.5 s after a Postfix, a front or a webmail is killed
  mail-is-read-and-shown-again: Mailboxes and the webmail open again within 1.5 s after a Postfix, a front or a webmail is killed
  mail-is-taken-without-dovecot: Mail is taken all the while when Dovecot is killed
  mailboxes-open-again: Mailboxes open again within 3 s after Dovecot is killed
  mail-survives-a-power-cut: Mail is taken, mailboxes and the webmail open again within 8 s after all servers of the mail are killed
  mail-is-taken-after-postgresql: Mail is taken again within 14 s after the PostgreSQL primary and a Redis master are killed
  mail-redundant-again: All servers of the mail answer again within 20 s after they were killed
  events-arrive-in-time: Every event reaches its consumer within 8 s, also while the active relay or the consumer is killed
  eventrelay-configured-bound: The event relay's live configuration lets no event be later than 8 s
  events-below-configured-bound: No event is later than what the event relay's live configuration allows
  every-event-is-delivered: Every event ZITADEL wrote is delivered from its own list, and none that it did not write
  events-have-their-effect-once: No event has its effect twice, whatever is sent again
  events-keep-their-order: Events are delivered in the order in which ZITADEL wrote them, list by list
  no-login-fails-without-events: No login fails because the event relay or a consumer is killed
  eventrelay-redundant-again: One relay is active, the other stands by and the consumer works again within 30 s
  vault-writes-back-after-its-pod: Vault accepts writes again within 10 s after the pod of its leader is deleted
  postgresql-writes-back-after-its-pod: PostgreSQL accepts writes again within 15 s after the pod of its primary is deleted
  redis-writes-back-after-its-pod: A Redis set accepts writes again within 10 s after the pod of its master is deleted
  logins-recover-after-a-postgresql-pod: Logins succeed again within 15 s after the pod of the PostgreSQL primary is deleted
  vault-is-upgraded-in-service: While every Vault pod is replaced, writes are never away for more than 10 s at a time
  postgresql-is-upgraded-in-service: While every PostgreSQL pod is replaced, writes and logins are never away for more than 15 s at a time
  redis-is-upgraded-in-service: While every Redis pod is replaced, writes to a set are never away for more than 10 s at a time
  postgresql-is-scaled-in-service: While PostgreSQL is scaled to five and back, writes and logins are never away for more than 30 s at a time
  logins-follow-while-edges-are-replaced: While the edges are replaced beside the Redis pods, logins are never away for more than 3 s at a time
  redis-is-scaled-in-service: While Redis masters get a second replica and lose it, writes are never away for more than 20 s at a time
  clients-follow-while-pods-are-replaced: While all PgPools or edges are replaced, writes and logins are never away for more than 3 s at a time
  leaders-change-no-oftener-than-pods: While every pod is replaced, the leader changes at most three times
  whole-again-after-every-pod-is-replaced: Every pod is a new one and the component is redundant again within 180 s
  redis-writes-back-after-a-drain: Every Redis set accepts writes again within 15 s after a drained node is taken back
  redis-reads-go-on-in-a-drain: Reads from every Redis set go on without one failure while a node is drained
  uploads-lose-nothing: No acknowledged chunk of a film is lost, changed or there twice, and each film is converted once
  uploads-go-on-without-a-replica: Uploads are back within 2 s after a replica of the volume is killed
  uploads-back-after-a-hung-replica: Uploads are back within 12 s after a replica of the volume hangs
  uploads-back-after-the-volume: Uploads are back within 16 s after the volume's controller, or the server that mounts it, is killed
  uploads-back-after-an-instance: Uploads are back within 3 s after an instance of the video application is killed
  uploads-back-after-the-primary: Uploads are back within 14 s after the PostgreSQL primary is killed, and nobody restarts the application
  volume-whole-again: Full redundancy of the volume and of what lives on it is back within 40 s
  fault-bites: The fault hit every victim, and that is proven
  fault-is-gone: Nothing of the fault is left
  sessions-last: Who was logged in before the fault still is after it, and what was revoked or replaced stays refused
  recording-counts: The clients watched closely enough for the round to count
  normal-service: Every client is served as well after the fault as before it
kubernetes:  # where it differs
  vault-writes-back: Vault accepts writes again within 10 s after its leader is killed
  postgresql-writes-back: PostgreSQL accepts writes again within 15 s after its primary is killed
  redis-writes-back: A Redis set accepts writes again within 10 s after its master is killed
  vault-switchover-writes-back: Vault accepts writes again within 5 s after its leader was asked to hand over
  postgresql-switchover-writes-back: PostgreSQL accepts writes again, and logins succeed, within 7.5 s after its primary was asked to hand over
  redis-switchover-writes-back: A Redis set accepts writes again within 5 s after its master was asked to hand over
  every-switchover-is-short: In twenty planned changes in a row neither writes nor logins are ever away for more than 7.5 s
  vault-applications-back: An application with a kept hvac session writes to Vault again within 10 s, without a restart
  postgresql-applications-back: Applications with psycopg's pool and with SQLAlchemy write again within 15 s, without a restart
  redis-applications-back: Applications with redis-py, through the edge and through Sentinel, write again within 10 s, without a restart
  logins-recover-with-postgresql: Logins succeed again within 15 s after the PostgreSQL primary is killed
  writes-survive-an-edge: "An edge is killed: writes through the edges are away for 3 s at most, but those open at that moment"
