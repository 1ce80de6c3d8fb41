# What BlinkChamber promises while parts of it fail: the release gates. Promises and their bounds are defined only here.
# A bound applies to every round: the largest value counts, never an average.
#
#   id           name in verdicts, tests and the report
#   sentence     the promise in plain English, for readers who do not know the platform's parts; {bound} stands for the
#                bound in seconds
#   case_name    the test's name in junit.xml, if it is not the sentence. CI systems track a test by its name, so a
#                promise with a new sentence or bound keeps its released name here. If that named another bound on
#                Kubernetes, `case_name_in_cluster` has the name there
#   component    what the promise is about; "{component}" is the component under fault
#   applies_to   the kind of experiment in which it is judged: those in experiments/ that have one of the `tags`, whose
#                first tag is one of the `components` (if given), and whose name and tags are not in `except`.
#                `every` stands for all experiments that have another promise
#   experiments  names of experiments in which it is judged, instead of `applies_to` or in addition
#   anywhere     the same as `applies_to`, for the platform of a platform file. Its `bound` names the key of that file
#                which replaces the promise's own. Entries with only this key are at the end
#   checker      a checker of chaosblink/judgement/checkers
#   arguments    of the checker; {store} is the store under fault (postgresql, vault, redis-2), {set} the Redis set
#   bound, unit  the largest value that keeps the promise; null: the one computed from the live configuration
#   in_cluster   the bound on Kubernetes, if it differs; `reason` says why
#   reason       why the bound is what it is
#   source       the row of the owner's document (component table) or the measuring rule it comes from
#
# An experiment gets its promises by these tags. One that no promise applies to is judged as a user's own.
#
# How far the fault reaches
#   one-component             only the component under fault, or one Redis set: the other stores are bystanders
#   every-store               clients of any store may be interrupted
# What happens to the leader
#   leader-goes-once          it dies or hands over, once. In addition, `leader-killed` if it alone is killed, and
#                             `leader-pod-deleted` if its pod is deleted or evicted
#   leader-returns            it is frozen, cut off or on a lost node until it is replaced, and then comes back
#   leader-impaired           it keeps running with a bad link, disk or clock
#   leader-untouched          another server fails
# How the fault ends
#   heals-itself              the victims restart by themselves: the time to full redundancy counts from the fault
#   held-then-undone          the experiment undoes the fault: the time to full redundancy counts from then
#   down-until-alert          a server stays down until the monitoring has reported it
# Faults with promises of their own
#   many-switchovers          twenty planned leader changes in a row
#   every-pod-replaced        one pod after another; `every-pod-replaced-twice` for a change that is rolled back
#   node-lost                 a whole node fails
#   empty-disk                a server comes back without its data; `empty-disk-alone` if the leader is down meanwhile
#   staged                    it acts at a stage of a failover: `ended-at-a-stage` undoes the leader's fault there, and
#                             `second-at-a-stage` kills another server
# What else the clients do
#   with-mail, with-uploads   they send and read mail, or upload films

promises:
  # Outage of the component under fault
  - id: vault-writes-back
    sentence: Vault accepts writes again within {bound} after its leader is killed
    component: vault
    experiments: [vault-leader-kill]
    checker: outage
    arguments: {paths: ["{store}/persistent", "{store}/fresh"]}
    bound: 8000
    in_cluster: 10000
    unit: ms
    reason: >-
      Raft elects within two election cycles of at most 2 s each at performance multiplier 1, and the new leader needs
      about a second to unseal its state; 8 s leaves room for one lost vote. In a cluster, clients find the new leader
      through readiness probes and DNS, which takes 2 s more.
    source: "Vault: >= 3 nodes, Raft, failover automatic"

  - id: postgresql-writes-back
    sentence: PostgreSQL accepts writes again within {bound} after its primary is killed
    component: postgresql
    experiments: [postgresql-primary-kill]
    checker: outage
    arguments: {paths: ["{store}/persistent", "{store}/fresh"]}
    bound: 12000
    in_cluster: 15000
    unit: ms
    reason: >-
      repmgr retries first, so that a short network problem causes no failover (reconnect attempts x interval), and then
      promotes a standby; PgPool sees the new primary at its next streaming check. In a cluster, PgPool and the standby
      that writes wait for may also restart or get another address: 3 s more.
    source: "PostgreSQL: 3 replicas + 2 PgPool, streaming replication, failover automatic"

  - id: redis-writes-back
    sentence: A Redis set accepts writes again within {bound} after its master is killed
    component: redis
    experiments: [redis-master-kill]
    checker: outage
    arguments: {paths: ["redis-{set}/persistent", "redis-{set}/fresh"]}
    bound: 6000
    in_cluster: 10000
    unit: ms
    reason: >-
      Sentinel needs down-after-milliseconds, a vote and a promotion. Then min-replicas-to-write refuses writes until
      the old master has restarted as a replica, so that no acknowledged write is lost. In a cluster the kubelet
      restarts it: it checks once a second, backs off and has a container created, which takes 4 s more.
    source: "Redis: 3 masters + 3 replicas + 3 Sentinels, failover automatic"

  # A planned change of leader
  - id: vault-switchover-writes-back
    sentence: Vault accepts writes again within {bound} after its leader was asked to hand over
    component: vault
    experiments: [vault-switchover]
    checker: outage
    arguments: {paths: ["{store}/persistent", "{store}/fresh"]}
    bound: 4000
    in_cluster: 5000
    unit: ms
    reason: &half >-
      No failure has to be detected, so a planned change may take half as long as the promise allows after a crash.
    source: "Vault: >= 3 nodes, Raft, failover automatic"

  - id: postgresql-switchover-writes-back
    sentence: Writes to PostgreSQL and logins succeed again within {bound} after its primary was asked to hand over
    case_name: PostgreSQL accepts writes again, and logins succeed, within 6 s after its primary was asked to hand over
    case_name_in_cluster: PostgreSQL accepts writes again, and logins succeed, within 7.5 s after its primary was asked to hand over
    component: postgresql
    experiments: [postgresql-switchover]
    checker: outage
    arguments: {paths: ["{store}/persistent", "{store}/fresh", login]}
    bound: 6000
    in_cluster: 7500
    unit: ms
    reason: *half
    source: "PostgreSQL: 3 replicas + 2 PgPool, streaming replication"

  - id: redis-switchover-writes-back
    sentence: A Redis set accepts writes again within {bound} after its master was asked to hand over
    component: redis
    experiments: [redis-switchover]
    checker: outage
    arguments: {paths: ["redis-{set}/persistent", "redis-{set}/fresh"]}
    bound: 3000
    in_cluster: 5000
    unit: ms
    reason: *half
    source: "Redis: 3 masters + 3 replicas + 3 Sentinels"

  - id: every-switchover-is-short
    sentence: In twenty planned leader changes in a row, writes and logins are never interrupted for more than {bound}
    case_name: In twenty planned changes in a row neither writes nor logins are ever away for more than 6 s
    case_name_in_cluster: In twenty planned changes in a row neither writes nor logins are ever away for more than 7.5 s
    component: "{component}"
    applies_to: {tags: [many-switchovers]}
    checker: each_outage
    arguments: {paths: ["{store}/persistent", "{store}/fresh", login]}
    bound: 6000
    in_cluster: 7500
    unit: ms
    reason: As postgresql-switchover-writes-back, which allows the longest of the three.
    source: "Vault, PostgreSQL, Redis: failover automatic"

  - id: vault-switchover-is-cheap
    sentence: A planned change of Vault's leader interrupts writes for at most half as long as a crash
    case_name: A planned change of Vault's leader keeps writes away for at most half as long as its crash does
    component: vault
    experiments: [vault-switchover]
    checker: cheaper_than
    arguments: {paths: ["{store}/persistent", "{store}/fresh"], crash: vault-leader-kill}
    bound: 50
    unit: "% of the crash"
    reason: &cheap >-
      Both medians come from one run, so that a slow machine slows both. A crash mostly costs the time to detect it and
      to restart, which a planned change does not need. Up to 1.5 s is cheap in any case.
    source: "Vault: >= 3 nodes, Raft, failover automatic"

  - id: postgresql-switchover-is-cheap
    sentence: A planned change of PostgreSQL's primary interrupts writes for at most half as long as a crash
    case_name: A planned change of PostgreSQL's primary keeps writes away for at most half as long as its crash does
    component: postgresql
    experiments: [postgresql-switchover]
    checker: cheaper_than
    arguments: {paths: ["{store}/persistent", "{store}/fresh"], crash: postgresql-primary-kill}
    bound: 50
    unit: "% of the crash"
    reason: *cheap
    source: "PostgreSQL: 3 replicas + 2 PgPool, streaming replication"

  - id: redis-switchover-is-cheap
    sentence: A planned change of a Redis master interrupts writes for at most half as long as a crash
    case_name: A planned change of a Redis master keeps writes away for at most half as long as its crash does
    component: redis
    experiments: [redis-switchover]
    checker: cheaper_than
    arguments: {paths: ["redis-{set}/persistent", "redis-{set}/fresh"], crash: redis-master-kill}
    bound: 50
    unit: "% of the crash"
    reason: *cheap
    source: "Redis: 3 masters + 3 replicas + 3 Sentinels"

  # Applications: stock clients that are never restarted
  - id: vault-applications-back
    sentence: Applications can write to Vault again within {bound}, without a restart
    case_name: An application with a kept hvac session writes to Vault again within 8 s, without a restart
    case_name_in_cluster: An application with a kept hvac session writes to Vault again within 10 s, without a restart
    component: vault
    experiments: [vault-leader-kill, vault-switchover]
    checker: applications
    bound: 8000
    in_cluster: 10000
    unit: ms
    reason: >-
      As vault-writes-back, for an application that keeps one hvac session. If it stayed with its old leader, it would
      fail until it is restarted.
    source: "Vault: >= 3 nodes, Raft, failover automatic"

  - id: postgresql-applications-back
    sentence: Applications can write to PostgreSQL again within {bound}, without a restart
    case_name: Applications with psycopg's pool and with SQLAlchemy write again within 12 s, without a restart
    case_name_in_cluster: Applications with psycopg's pool and with SQLAlchemy write again within 15 s, without a restart
    component: postgresql
    experiments: [postgresql-primary-kill, postgresql-switchover]
    checker: applications
    bound: 12000
    in_cluster: 15000
    unit: ms
    reason: >-
      As postgresql-writes-back, for applications with psycopg's pool and with SQLAlchemy. After a planned change the
      old primary keeps running, and a pool that stayed connected to it would have every write refused until the
      application is restarted.
    source: "PostgreSQL: 3 replicas + 2 PgPool, streaming replication, failover automatic"

  - id: redis-applications-back
    sentence: Applications can write to Redis again within {bound}, without a restart
    case_name: Applications with redis-py, through the edge and through Sentinel, write again within 6 s, without a restart
    case_name_in_cluster: Applications with redis-py, through the edge and through Sentinel, write again within 10 s, without a restart
    component: redis
    experiments: [redis-master-kill, redis-switchover]
    checker: applications
    bound: 6000
    in_cluster: 10000
    unit: ms
    reason: >-
      As redis-writes-back, for applications with redis-py, through the edge and through Sentinel. redis-py pauses for
      up to 1 s between retries, which the bound includes.
    source: "Redis: 3 masters + 3 replicas + 3 Sentinels, failover automatic"

  # The formula behind the bound
  - id: vault-configured-bound
    sentence: Vault's current settings allow no outage longer than {bound}
    case_name: Vault's live configuration allows no outage above 8 s
    component: vault
    experiments: [vault-leader-kill]
    checker: configured
    bound: 8000
    unit: ms
    reason: If the timeouts allow a longer outage than promised, the promise is kept only by luck.
    source: docs/measuring.md, bounds

  - id: postgresql-configured-bound
    sentence: The current settings of PostgreSQL, repmgr and PgPool allow no outage longer than {bound}
    case_name: PostgreSQL's, repmgr's and PgPool's live configuration allows no outage above 12 s
    component: postgresql
    experiments: [postgresql-primary-kill]
    checker: configured
    bound: 12000
    unit: ms
    reason: If the timeouts allow a longer outage than promised, the promise is kept only by luck.
    source: docs/measuring.md, bounds

  - id: redis-configured-bound
    sentence: The current settings of Redis and Sentinel allow no outage longer than {bound}
    case_name: Redis' and Sentinel's live configuration allows no outage above 6 s
    component: redis
    experiments: [redis-master-kill]
    checker: configured
    bound: 6000
    unit: ms
    reason: If the timeouts allow a longer outage than promised, the promise is kept only by luck.
    source: docs/measuring.md, bounds

  - id: below-configured-bound
    sentence: No outage lasts longer than the current settings allow
    case_name: No measured outage exceeds the bound computed from the live configuration
    component: "{component}"
    applies_to: {tags: [leader-killed]}
    checker: below_configured
    arguments: {paths: ["{store}/persistent", "{store}/fresh"]}
    bound: null
    unit: ms
    reason: A longer outage means that the formula misses a cause, and the next outage may break the promise.
    source: docs/measuring.md, bounds

  # No acknowledged write is lost, and only one leader accepts writes
  - id: nothing-acknowledged-is-lost
    sentence: No acknowledged write is lost or duplicated on any server, and no refused write is stored
    case_name: No acknowledged write is lost, no refused one appears, and none appears twice, on any server
    component: "{component}"
    applies_to:
      tags: [one-component, down-until-alert]
      components: [vault, postgresql, redis, pgpool, sentinel]
      except: [redis-master-isolate]
    anywhere: {tags: [of-a-store], except: [may-lose]}
    checker: durability
    arguments: {stores: under-fault, copies: {postgresql: 3, vault: 3, redis: 2}}
    bound: 0
    unit: writes
    reason: >-
      Vault commits by majority, PostgreSQL waits for one synchronous standby, and Redis refuses writes without a
      replica (min-replicas-to-write 1). Killing one server should therefore cost time, but no acknowledged write.
      Redis answers before its replica has a write. So in redis-master-kill and redis-master-freeze, a write counts as
      acknowledged only after WAIT has confirmed the second copy. Without WAIT, the very last writes can be lost.
    source: "Vault: Raft storage; PostgreSQL: streaming replication; Redis: replication, persistent volumes"

  - id: bystanders-lose-nothing
    sentence: No acknowledged write is lost or duplicated in any other store, and no refused write is stored
    case_name: No acknowledged write on any other store is lost, refused yet there, or there twice
    component: bystanders
    applies_to: {tags: [one-component]}
    anywhere: {tags: [with-bystanders]}
    checker: durability
    arguments: {stores: bystanders, copies: {postgresql: 3, vault: 3, redis: 2}}
    bound: 0
    unit: writes
    reason: The stores replicate independently of each other, so a fault in one cannot affect the data of another.
    source: "Vault, PostgreSQL, Redis: each with its own failover"

  - id: one-leader-acknowledges
    sentence: Once a new leader has accepted a write, the old leader accepts no more
    case_name: Nothing is acknowledged by an old leader after the new leader's first acknowledgement
    component: "{component}"
    applies_to:
      tags: [leader-goes-once, leader-returns, leader-impaired, leader-untouched, ended-at-a-stage]
      components: [vault, postgresql, redis, pgpool]
    anywhere: {tags: [leader-goes-once, leader-returns, leader-untouched, ended-at-a-stage], except: [nameless]}
    checker: single_leader
    bound: 0
    unit: writes
    reason: >-
      If two servers accept writes, their data diverges, and the writes of one are discarded later. Only what the start
      and end times of the operations prove is counted, so one is already too many.
    source: "Vault, PostgreSQL, Redis: failover automatic"

  - id: postgresql-reads-never-go-back
    sentence: A read in PostgreSQL never misses a write that was acknowledged before it, or that an earlier read found
    component: postgresql
    applies_to:
      tags: [one-component, down-until-alert]
      components: [postgresql, pgpool]
      except: [every-pod-replaced, every-pod-replaced-twice]
    experiments: [storm]
    anywhere: {tags: [in-postgresql], except: [may-lose, every-pod-replaced, storm]}
    checker: reads_in_order
    bound: 0
    unit: contradicting reads and writes
    reason: >-
      Only reads in acknowledged transactions count. Their commit reached a standby, and so did everything that they
      found. A read alone may be answered by an old primary that does not know yet that it was replaced.
    source: "PostgreSQL: streaming replication"

  - id: postgresql-transfers-keep-their-total
    sentence: Transfers between two rows of PostgreSQL are atomic and serializable, so the total stays the same
    component: postgresql
    applies_to:
      tags: [one-component, down-until-alert]
      components: [postgresql, pgpool]
      except: [every-pod-replaced, every-pod-replaced-twice]
    experiments: [storm]
    anywhere: {tags: [in-postgresql], except: [may-lose, every-pod-replaced, storm]}
    checker: transfers
    bound: 0
    unit: contradicting transfers
    reason: >-
      A transfer locks both rows, and the new primary has replayed every transaction either completely or not at all.
    source: "PostgreSQL: streaming replication"

  - id: one-failover
    sentence: One fault causes at most one leader change
    case_name: One fault causes one leader change, by failover or by restart in place, and no second
    component: "{component}"
    applies_to: {tags: [leader-goes-once]}
    anywhere: {tags: [leader-goes-once]}
    checker: failover
    bound: 1
    unit: leader changes
    reason: >-
      A leader that restarts and keeps leading counts as one change. A second failover right after the first can lose
      acknowledged Redis writes on a busy machine, although the outage looks short.
    source: "Vault, PostgreSQL, Redis: failover automatic; docs/architecture.md, the platform"

  - id: one-failover-while-held
    sentence: A leader that is frozen or cut off is replaced once, and confirms no write when it returns
    case_name: A leader that is frozen or cut off is replaced once, and leads no more when it is back
    component: "{component}"
    applies_to: {tags: [leader-returns]}
    anywhere: {tags: [leader-returns]}
    checker: failover
    arguments: {returns: true}
    bound: 1
    unit: leader changes
    reason: >-
      As one-failover. A leader that resumes does not know that it was replaced. Its claim to lead does not count as a
      change while its successor keeps leading; old-leader-steps-down limits how long it may last. A thawed Redis master
      still accepts writes without WAIT, which are counted and lost.
    source: "Vault, PostgreSQL, Redis: failover automatic"

  - id: old-leader-steps-down
    sentence: A leader that was replaced steps down within {bound} after it returns
    case_name: A leader that was replaced stops saying that it leads within 15 s after it is back
    component: "{component}"
    applies_to: {tags: [leader-returns, ended-at-a-stage], except: [node-kill]}
    anywhere: {tags: [leader-returns, ended-at-a-stage], bound: back_within}
    checker: steps_down
    bound: 15000
    unit: ms after the fault
    reason: >-
      Until then, a client that asks this server directly is misled. Sentinel demotes a returned master after 8 s at the
      earliest (four hello periods), at its next check. PostgreSQL's guard checks every second, and an old Raft leader
      learns of the newer term with the first heartbeat. Redis takes longest, so its bound applies to all.
    source: "Vault, PostgreSQL, Redis: failover automatic"

  # Faults at a stage of a failover
  - id: stage-is-hit
    sentence: The fault ends, or the second one hits, within {bound} after the failover reaches the chosen stage
    component: "{component}"
    applies_to: {tags: [staged]}
    anywhere: {tags: [staged]}
    checker: stage_hit
    bound: 50
    in_cluster: 3000
    unit: ms
    reason: >-
      A promotion lasts a few hundred milliseconds, so a later fault would test another stage than it says. In a cluster
      the stage is the new leader's first answer, and the figure includes the agent's checks and its proof.
    source: docs/measuring.md, silence proves nothing

  - id: vault-writes-back-after-a-second-kill
    sentence: Vault accepts writes again within {bound} if a second server dies during a failover
    component: vault
    applies_to: {tags: [second-at-a-stage], components: [vault]}
    checker: outage
    arguments: {paths: ["{store}/persistent", "{store}/fresh"]}
    bound: 15000
    unit: ms
    reason: "As vault-writes-back-after-two: a majority is gone until one of the victims is back."
    source: "Vault, PostgreSQL, Redis: failover automatic"

  - id: postgresql-writes-back-after-a-second-kill
    sentence: Writes to PostgreSQL and logins succeed again within {bound} if a second server dies during a failover
    component: postgresql
    applies_to: {tags: [second-at-a-stage], components: [postgresql]}
    checker: outage
    arguments: {paths: ["{store}/persistent", "{store}/fresh", login]}
    bound: 60000
    unit: ms
    reason: "As postgresql-writes-back-after-two, whose second victim is the new primary."
    source: "Vault, PostgreSQL, Redis: failover automatic"

  - id: redis-writes-back-after-a-second-kill
    sentence: A Redis set accepts writes again within {bound} if a second server dies during a failover
    component: redis
    applies_to: {tags: [second-at-a-stage], components: [redis]}
    checker: outage
    arguments: {paths: ["{store}/persistent", "{store}/fresh"]}
    bound: 15000
    unit: ms
    reason: "As redis-survives-a-power-cut: at worst, both servers of the set are down at once."
    source: "Vault, PostgreSQL, Redis: failover automatic"

  # A server starts with an empty disk
  - id: an-empty-disk-loses-nothing
    sentence: No acknowledged write is lost when a server comes back with an empty disk
    component: "{component}"
    applies_to: {tags: [empty-disk]}
    checker: durability
    arguments: {stores: under-fault, copies: {postgresql: 3, vault: 3, redis: 2}}
    bound: 0
    unit: writes
    reason: >-
      Another server has every acknowledged write and must copy them all to the empty one, so the copies on every server
      are counted.
    source: "Vault, PostgreSQL, Redis: persistent volumes, replication"

  - id: an-empty-disk-alone-loses-nothing
    sentence: No acknowledged write is lost when a server comes back with an empty disk while its leader is down or restarting
    case_name: No acknowledged write is lost when a server comes back empty while its leader is away, or after it
    component: "{component}"
    applies_to: {tags: [empty-disk-alone]}
    checker: durability
    arguments: {stores: under-fault, copies: {postgresql: 3, vault: 3, redis: 2}}
    bound: 0
    unit: writes
    reason: >-
      If an empty server became the leader, the others would copy its empty data when they return, and everything would
      be lost.
    source: "Vault, PostgreSQL, Redis: persistent volumes, replication"

  - id: writes-go-on-beside-an-empty-disk
    sentence: Writes are never interrupted for more than {bound} when a server comes back with an empty disk
    case_name: Writes are never away for more than 6 s when a server comes back with an empty disk
    component: "{component}"
    applies_to: {tags: [empty-disk]}
    checker: each_outage
    arguments: {paths: ["{store}/persistent", "{store}/fresh"]}
    bound: 6000
    unit: ms
    reason: >-
      Vault and PostgreSQL continue with another server. A Redis set waits until its only replica has started and copied
      all data, as after a master's death.
    source: "Vault, PostgreSQL, Redis: failover automatic"

  - id: writes-back-after-an-empty-disk-alone
    sentence: Writes succeed again within {bound} when one server loses its data and the leader is down for 10 s
    case_name: Writes are back within 40 s after a leader was taken away for 10 s beside an empty disk
    component: "{component}"
    applies_to: {tags: [empty-disk-alone]}
    checker: outage
    arguments: {paths: ["{store}/persistent", "{store}/fresh"]}
    bound: 40000
    unit: ms
    reason: >-
      One server with data is no majority, so everything waits for the leader: its 10 s, its start and an election.
      PostgreSQL's primary first looks for a successor for another 10 s, and its commits wait until a standby has copied
      all data.
    source: "Vault, PostgreSQL, Redis: failover automatic"

  - id: redundant-after-an-empty-disk
    sentence: Full redundancy is back within {bound} after a server came back with an empty disk
    component: "{component}"
    applies_to: {tags: [empty-disk, empty-disk-alone]}
    checker: redundancy
    bound: 60000
    unit: ms
    reason: The whole store is copied, which takes seconds at this size. The rest are the servers' own timeouts.
    source: "Vault, PostgreSQL, Redis: persistent volumes, replication"

  # A server keeps running with a bad link, disk or clock
  - id: writes-back-after-a-bad-link-or-disk
    sentence: Writes and logins succeed within {bound} after the leader's link or disk works again
    component: "{component}"
    applies_to: {tags: [leader-impaired], except: [vault-leader-full-disk, vault-leader-clock-jump]}
    checker: after_heal
    arguments: {paths: ["{store}/persistent", "{store}/fresh", login]}
    bound: 10000
    unit: ms after the fault
    reason: >-
      Queued operations end within their deadline, which is 5 s for a login. TCP may wait as long again before it
      repeats a packet that was lost several times.
    source: "Vault, PostgreSQL, Redis: failover automatic"

  - id: vault-writes-back-with-a-full-disk
    sentence: Vault accepts writes again within {bound} after its leader's disk is full
    component: vault
    experiments: [vault-leader-full-disk]
    checker: outage
    arguments: {paths: ["{store}/persistent", "{store}/fresh"]}
    bound: 8000
    unit: ms
    reason: >-
      A Raft leader that cannot append to its log steps down. The rest is as in vault-writes-back.
    source: "Vault, PostgreSQL, Redis: failover automatic"

  - id: writes-go-on-through-a-clock-jump
    sentence: No write fails when the clock of Vault's leader jumps
    component: vault
    experiments: [vault-leader-clock-jump]
    checker: steady
    arguments: {paths: ["{store}/persistent", "{store}/fresh"]}
    bound: 0
    unit: operations
    reason: >-
      Raft does not use the wall clock, and tokens and certificates are valid for longer than the jump.
    source: "Vault, PostgreSQL, Redis: failover automatic"

  - id: a-working-leader-stays
    sentence: A leader that is slow or has the wrong time is not replaced
    component: "{component}"
    applies_to: {tags: [leader-impaired], except: [postgresql-primary-packet-loss, vault-leader-full-disk]}
    checker: leader_stays
    bound: 0
    unit: leader changes
    reason: The leader still answers well within every timeout, and a failover would interrupt writes for seconds.
    source: "Vault, PostgreSQL, Redis: failover automatic"

  # A storm
  - id: storm-loses-nothing-in-vault
    sentence: Vault loses no acknowledged write in a storm
    component: vault
    experiments: [storm]
    checker: durability
    arguments: {stores: vault, copies: {vault: 3}}
    bound: 0
    unit: writes
    reason: >-
      Two servers have every acknowledged write, and a wave hits only one of the three.
    source: "Vault, PostgreSQL, Redis: failover automatic"

  - id: storm-loses-nothing-in-postgresql
    sentence: PostgreSQL loses no acknowledged write in a storm
    component: postgresql
    experiments: [storm]
    checker: durability
    arguments: {stores: postgresql, copies: {postgresql: 3}}
    bound: 0
    unit: writes
    reason: >-
      Two servers have every acknowledged write, and a wave hits only one of the three.
    source: "Vault, PostgreSQL, Redis: failover automatic"

  - id: one-leader-in-a-storm
    sentence: Two servers of a store never accept writes side by side in a storm
    component: "{component}"
    experiments: [storm]
    anywhere: {tags: [storm], except: [nameless]}
    checker: storm_leaders
    bound: 0
    unit: alternations
    reason: >-
      As one-leader-acknowledges, for every store and wave. A former leader may be elected again.
    source: "Vault, PostgreSQL, Redis: failover automatic"

  - id: logins-back-after-every-wave
    sentence: Logins succeed again within {bound} after each wave of a storm
    component: identity
    experiments: [storm]
    anywhere: {tags: [logins-in-a-storm], bound: back_within}
    checker: storm_logins
    bound: 20000
    unit: ms after the fault
    reason: >-
      A wave may end just as a failover begins, so the bound is that of logins-recover-without-answer.
    source: "ZITADEL: database PostgreSQL-HA"

  - id: redundant-after-every-wave
    sentence: Full redundancy is back within {bound} after each wave of a storm
    component: "{component}"
    experiments: [storm]
    anywhere: {tags: [storm], bound: redundant_within}
    checker: storm_redundancy
    bound: 60000
    unit: ms after the fault
    reason: >-
      As redundant-after-the-fault, for all stores together.
    source: "Vault, PostgreSQL, Redis: failover automatic"

  # Monitoring
  - id: backups-bring-back
    sentence: A backup restores every write acknowledged before it exactly once, and no refused write
    case_name: All that was acknowledged before a backup comes back from it, nothing refused and nothing twice
    component: backup
    experiments: [every-store-lost]
    checker: restored
    bound: 60000
    unit: ms
    reason: >-
      The experiment kills the servers right after a backup, so only the writes of that moment may be lost. Between
      scheduled backups, more may be lost.
    source: "PostgreSQL: automatic backups"

  - id: backups-are-quick
    sentence: Restoring any store from its backup takes at most {bound}
    case_name: Every store can be read again within 52 s from its backup alone
    component: backup
    experiments: [every-store-lost]
    checker: restored_within
    bound: 52000
    unit: ms
    reason: A public daily drill restores a volume of 1 GiB within 52 s, and this platform holds less.
    source: "PostgreSQL: automatic backups"

  - id: alert-reaches-the-receiver
    sentence: A dead server causes exactly one alert, which arrives within {bound} and is resolved after the fault
    case_name: The alert for a dead server reaches the receiver within 74 s, once, ends with the fault, and no other comes
    component: "{component}"
    applies_to: {tags: [down-until-alert]}
    checker: alert
    arguments: {expected: {postgresql: PostgreSQLDown, redis: RedisDown, vault: VaultSealed}}
    bound: 74000
    unit: ms
    reason: >-
      Scrape 5 s + evaluation 5 s + the owner's `for` of 60 s + Alertmanager's group_wait 1 s + its peers' time-out 3 s.
    source: "Alerts: for 1m, severity critical"

  - id: standbys-keep-up
    sentence: No standby falls more than {bound} behind when the PostgreSQL primary changes
    case_name: By the platform's own metrics no standby is ever more than 30 s behind when its primary changes
    component: postgresql
    experiments: [postgresql-primary-kill, postgresql-switchover]
    checker: metric
    arguments: {expression: "1000 * max(postgresql_replication_lag_seconds)"}
    bound: 30000
    unit: ms
    reason: >-
      The platform's own metrics must show it. A standby falls behind while it receives nothing: during the outage and
      until it is reattached, plus 5 s between samples.
    source: "Metrics: postgresql_replication_lag_seconds"

  # Logins
  - id: no-login-fails-without-vault
    sentence: No login fails because of a fault in Vault
    case_name: No login fails because the Vault leader is killed
    component: identity
    applies_to: {tags: [one-component], components: [vault]}
    checker: logins
    bound: 0
    unit: logins
    reason: Identity reads its secrets from Vault when it starts and keeps them; no step of a login needs Vault.
    source: "ZITADEL: >= 2 nodes behind a load balancer; Vault Injector: secrets read from files"

  - id: logins-recover-with-postgresql
    sentence: Logins succeed again within {bound} after the PostgreSQL primary is killed
    component: identity
    experiments: [postgresql-primary-kill]
    checker: outage
    arguments: {paths: [login]}
    bound: 12000
    in_cluster: 15000
    unit: ms
    reason: >-
      A login writes a session and events to PostgreSQL, so it needs the primary. Once writes succeed again, only dead
      pooled connections remain, and they fail at once. Logins therefore have the same bound as writes, also in a
      cluster.
    source: "ZITADEL: database PostgreSQL-HA"

  - id: no-login-fails-without-cache
    sentence: No login fails because of a fault in Redis
    case_name: No login fails because a Redis master is killed
    component: identity
    applies_to: {tags: [one-component], components: [redis, sentinel]}
    experiments: [redis-all-kill, redis-rolling-restart]
    checker: logins
    bound: 0
    unit: logins
    reason: >-
      Redis is identity's cache. An error counts as a miss and is answered from SQL, and after five errors a circuit
      breaker bypasses Redis for 60 s. A login may take longer by the cache's connection timeout, which is well below
      its deadline of 5 s.
    source: "ZITADEL: Redis cache for sessions and frequent queries"

  - id: zitadel-uses-its-cache
    sentence: ZITADEL uses Redis before its master goes, and again within {bound}
    component: identity
    experiments: [redis-master-kill, redis-switchover]
    checker: cache_in_use
    bound: 9000
    in_cluster: 13000
    unit: ms
    reason: >-
      Logins also succeed if the cache never works, so they alone prove nothing about Redis. The bound is that of
      redis-writes-back, plus 2 s until ZITADEL's circuit breaker tries again and 1 s for the sampling. The cache is in
      set 1. Only runs with zitadel.program record this.
    source: "ZITADEL: Redis cache for sessions and frequent queries"

  - id: no-login-fails-but-those-in-flight
    sentence: Only logins in flight fail when an identity node is killed or replaced
    case_name: "An identity node is killed or its pod deleted: no login fails but those open at that moment"
    component: identity
    applies_to: {tags: [one-component], components: [identity], except: [identity-scale, service-account-token-revoked]}
    experiments: [postgresql-standby-drain]
    checker: logins
    bound: 0
    unit: logins
    reason: >-
      The other node finds every session in SQL, and the edge retries refused connections there. Only a request that the
      dead node had already received cannot be retried safely.
    source: "ZITADEL: >= 2 nodes behind a load balancer, PDB minAvailable 1"

  - id: no-login-fails-while-identity-is-scaled
    sentence: No login fails while an identity node is added and removed again
    case_name: No login fails while an identity node is added and taken away again
    component: identity
    experiments: [identity-scale]
    checker: logins
    bound: 0
    unit: logins
    reason: >-
      A new node gets no login before it is ready. A node that is removed finishes the logins it has begun, and the edge
      sends those that it refuses to another node.
    source: "ZITADEL: >= 2 nodes behind a load balancer; procedures: scale"

  - id: no-pod-is-made-without-its-secrets
    sentence: No identity pod is created without its secrets while the Vault injector is down
    case_name: While the injector is away the API refuses to make an identity pod
    component: identity
    experiments: [injector-webhook-down]
    checker: refused
    bound: 0
    unit: pods
    reason: >-
      The webhook's failure policy is Fail, so the API refuses the pod. A pod created without the injector would have no
      secrets and could never start, and nothing would add them later.
    source: "Vault Injector: secrets read from files"

  - id: identity-redundant-after-the-injector
    sentence: Every identity node is ready again within {bound} after the Vault injector returns
    case_name: Every identity node is ready again within 60 s after the injector is back
    component: identity
    experiments: [injector-webhook-down]
    checker: redundancy
    arguments: {since: heal}
    bound: 60000
    unit: ms after the fault
    reason: >-
      A ReplicaSet doubles the time between its retries: after some 20 s of refusals, the next one comes at most 20 s
      later. Then the pod is created and reads its secrets from Vault, as in identity-redundant-again.
    source: "ZITADEL: >= 2 nodes, PDB minAvailable 1; Vault Injector"

  - id: no-login-fails-while-tokens-are-revoked
    sentence: No login fails when identity's Vault tokens are revoked, nor while its pods are replaced to get new ones
    case_name: No login fails while identity's tokens for Vault are revoked and while its pods are replaced for new ones
    component: identity
    experiments: [service-account-token-revoked]
    checker: logins
    bound: 0
    unit: logins
    reason: >-
      A node logs in to Vault when it starts and keeps what it reads; it does not need its token afterwards. Then one
      node at a time is replaced, as in identity-rolling-restart.
    source: "Vault: Kubernetes auth; Vault Injector: secrets read from files"

  - id: no-login-fails-while-certificates-change
    sentence: No login fails while the CA and every certificate are replaced
    component: identity
    experiments: [certificates-replaced]
    checker: logins
    bound: 0
    unit: logins
    reason: >-
      All servers trust both CAs before one presents a certificate of the new CA, and a server changes its certificate
      without closing a connection.
    source: "Ingress: TLS"

  # Bystanders
  - id: bystanders-keep-writing
    sentence: No write to any other store fails
    case_name: Writes on stores not under fault go on without one failure
    component: bystanders
    applies_to: {tags: [one-component]}
    anywhere: {tags: [with-bystanders], except: [own-file]}
    checker: bystanders
    bound: 0
    unit: writes
    reason: >-
      PostgreSQL, Vault and the Redis sets accept writes without each other, and no client reaches them through the
      server that dies. The deadline of 2 s is long enough that load alone fails no write.
    source: "Vault, PostgreSQL, Redis: each with its own failover"

  - id: bystander-applications-go-on
    sentence: Applications that use the other stores wait for at most {bound} in all
    component: bystanders
    applies_to: {tags: [one-component]}
    anywhere: {tags: [with-bystanders], except: [own-file]}
    checker: applications
    arguments: {stores: bystanders}
    bound: 3000
    unit: ms
    reason: >-
      A stock client's write is bad after 1 s, which a failover's own load can cause on shared cores. The bound allows
      one such moment, but no client that hangs or keeps failing.
    source: "Vault, PostgreSQL, Redis: each with its own failover"

  # Redundancy
  - id: vault-redundant-again
    sentence: Vault has three voting nodes again within {bound}
    case_name: Vault has three voters again within 30 s
    component: vault
    applies_to: {tags: [heals-itself], components: [vault]}
    checker: redundancy
    bound: 30000
    unit: ms
    reason: >-
      Restart, auto-unseal and catch-up take 1 to 2 s; the bound includes a crash back-off of 10 s and autopilot's
      stabilization. Until then, a second fault would cost the quorum.
    source: "Vault: >= 3 nodes, Raft, auto-unseal"

  - id: postgresql-redundant-again
    sentence: Both PostgreSQL standbys replicate from the primary again within {bound}
    case_name: Both PostgreSQL standbys stream from the new primary again within 60 s
    component: postgresql
    applies_to: {tags: [heals-itself], components: [postgresql]}
    checker: redundancy
    bound: 60000
    unit: ms
    reason: >-
      The old primary waits for its peers' answer, rewinds and replays, which usually takes about 10 s, and 22 s on a
      busy machine. 60 s also covers a fresh clone of a small database if the rewind is refused.
    source: "PostgreSQL: 3 replicas, streaming replication"

  - id: redis-redundant-again
    sentence: The Redis set has a master and an attached replica again within {bound}
    component: redis
    applies_to: {tags: [heals-itself], components: [redis]}
    checker: redundancy
    bound: 30000
    unit: ms
    reason: >-
      Writes already wait for the restarted replica, so this is the outage plus Sentinel's next INFO (10 s), from which
      all three Sentinels learn of the replica, with one INFO to spare.
    source: "Redis: 3 masters + 3 replicas + 3 Sentinels"

  - id: identity-redundant-again
    sentence: Both identity nodes are ready again within {bound}
    component: identity
    applies_to: {tags: [heals-itself], components: [identity]}
    checker: redundancy
    bound: 30000
    unit: ms
    reason: >-
      A restarted node reads its secrets from Vault again and connects to PostgreSQL and Redis; the bound includes a
      crash back-off of 10 s.
    source: "ZITADEL: >= 2 nodes, PDB minAvailable 1"

  # A server that is not the leader is killed
  - id: postgresql-survives-a-standby
    sentence: PostgreSQL accepts writes again within {bound} after a standby is killed or its node drained
    component: postgresql
    experiments: [postgresql-standby-kill, postgresql-standby-drain]
    checker: outage
    arguments: {paths: ["{store}/persistent", "{store}/fresh"]}
    bound: 5000
    unit: ms
    reason: >-
      A commit waits for any one standby, and the other one is still up; PgPool uses only the primary. On a busy machine
      a write may miss its deadline (2 s), and so may the next one (2 s); reconnecting takes 1 s.
    source: "PostgreSQL: 3 replicas + 2 PgPool, streaming replication"

  - id: logins-recover-with-a-standby
    sentence: Logins succeed again within {bound} after a PostgreSQL standby is killed
    component: identity
    experiments: [postgresql-standby-kill]
    checker: outage
    arguments: {paths: [login]}
    bound: 5000
    unit: ms
    reason: Logins have the same bound as writes; see postgresql-survives-a-standby.
    source: "ZITADEL: database PostgreSQL-HA"

  - id: postgresql-survives-a-pgpool
    sentence: PostgreSQL accepts writes again within {bound} after a PgPool is killed
    component: postgresql
    experiments: [pgpool-kill]
    checker: outage
    arguments: {paths: ["{store}/persistent", "{store}/fresh"]}
    bound: 3000
    unit: ms
    reason: >-
      The edge sends a refused connection to the other PgPool at once, and clients reopen connections that were closed.
      If a connection is neither refused nor served, the edge's check excludes the dead PgPool within 3 s (every second,
      three times).
    source: "PostgreSQL: 2 PgPool"

  - id: logins-recover-with-a-pgpool
    sentence: Logins succeed again within {bound} after a PgPool is killed
    component: identity
    experiments: [pgpool-kill]
    checker: outage
    arguments: {paths: [login]}
    bound: 3000
    unit: ms
    reason: >-
      Like ZITADEL's, identity's pool tests only connections that were idle for a second, so a login may get one that
      died with PgPool. After a second none is left; 3 s also covers the edge's check.
    source: "ZITADEL: database PostgreSQL-HA"

  - id: no-write-notices-a-standby
    sentence: No write fails because a Vault standby is killed
    component: vault
    experiments: [vault-standby-kill]
    checker: steady
    arguments: {paths: ["{store}/persistent", "{store}/fresh"]}
    bound: 0
    unit: writes
    reason: The leader and the other standby are a majority, and the edge sends requests only to the leader.
    source: "Vault: >= 3 nodes, Raft"

  - id: redis-waits-for-its-replica
    sentence: A Redis set accepts writes again within {bound} after its replica is killed
    component: redis
    experiments: [redis-replica-kill]
    checker: outage
    arguments: {paths: ["redis-{set}/persistent", "redis-{set}/fresh"]}
    bound: 6000
    unit: ms
    reason: >-
      Each master has one replica, and min-replicas-to-write refuses writes until it has restarted (1 s), asked the
      Sentinels, loaded its file and synchronised, and the master has counted it (once a second). The bound is the same
      as for the master, since losing a replica should not cost more than losing a master.
    source: "Redis: 3 masters + 3 replicas + 3 Sentinels"

  - id: redis-reads-go-on
    sentence: No read from the Redis set fails
    case_name: Reads from the set go on without one failure
    component: redis
    applies_to: {tags: [leader-untouched, leader-returns], components: [redis, sentinel]}
    checker: steady
    arguments: {paths: ["redis-{set}/read"]}
    bound: 0
    unit: reads
    reason: >-
      The other server of the set answers reads, whatever its role; a client asks it when the first gives no answer
      within 300 ms.
    source: "Redis: 3 masters + 3 replicas + 3 Sentinels"

  - id: no-write-notices-a-sentinel
    sentence: No write fails because Sentinels are killed
    component: redis
    applies_to: {tags: [leader-untouched], components: [sentinel]}
    checker: steady
    arguments: {paths: ["redis-{set}/persistent", "redis-{set}/fresh"]}
    bound: 0
    unit: writes
    reason: >-
      Sentinels store no data. A client that knows its master needs no Sentinel, and any remaining one can tell a new
      client which server is the master.
    source: "Redis: 3 Sentinels"

  - id: writes-survive-an-edge
    sentence: New writes succeed again within {bound} after an edge is killed
    case_name: "An edge is killed: writes through the edges are away for 0 s at most, but those open at that moment"
    case_name_in_cluster: "An edge is killed: writes through the edges are away for 3 s at most, but those open at that moment"
    component: edge
    experiments: [edge-kill]
    checker: outage
    arguments: {paths: [vault/persistent, vault/fresh, postgresql/persistent, postgresql/fresh, redis-master/fresh]}
    bound: 0
    in_cluster: 3000
    unit: ms
    reason: >-
      The dead edge's port refuses at once, and the client tries the other address, as with a name that has two A
      records; a refused connection carried no data. Only what was open through the dead edge cannot be retried safely.
      A cluster has one address, that of the Service: half of the new connections are refused until the kubelet has seen
      the death (it checks every second) and every node's kube-proxy knows of it (another second).
    source: "ingress controller: the entrance"

  - id: logins-survive-an-edge
    sentence: Logins succeed again within {bound} after an edge instance is killed
    component: identity
    experiments: [edge-kill]
    checker: outage
    arguments: {paths: [login]}
    bound: 3000
    unit: ms
    reason: >-
      A browser tries the other address at once. Identity's own connections to PgPool may have died with the edge, and
      for a second its pool hands them out, because it tests only those that were idle for a second.
    source: "ZITADEL: >= 2 nodes behind a load balancer"

  - id: no-leader-changes
    sentence: The leader does not change when another server fails
    case_name: A fault that hits no leader changes none
    component: "{component}"
    applies_to: {tags: [leader-untouched]}
    anywhere: {tags: [leader-untouched]}
    checker: leader_stays
    bound: 0
    unit: leader changes
    reason: A failover interrupts writes for seconds. One without a cause is a defect of the failover itself.
    source: "Vault, PostgreSQL, Redis: failover automatic"

  # Several servers are killed, at once or one after another
  - id: nothing-acknowledged-without-majority
    sentence: Vault accepts no write while two of its three nodes are down
    case_name: While two of three Vault nodes are dead nothing is acknowledged
    component: vault
    experiments: [vault-two-kill]
    checker: no_majority
    bound: 0
    unit: writes
    reason: >-
      One node of three cannot know whether the other two have elected a new leader, so it could not guarantee a write
      that it acknowledges.
    source: "Vault: >= 3 nodes, Raft"

  - id: vault-writes-back-after-two
    sentence: Vault accepts writes again within {bound} after a majority of its nodes was killed
    component: vault
    experiments: [vault-all-kill, vault-kill-again]
    checker: outage
    arguments: {paths: ["{store}/persistent", "{store}/fresh"]}
    bound: 15000
    unit: ms
    reason: >-
      A node restarts within a second and then waits three heartbeat timeouts (3 s, at most twice that) before it asks
      for votes. Two elections of at most 2 s each, a second of takeover and the edge's check follow: 12.5 s, rounded
      up.
    source: "Vault: >= 3 nodes, Raft, auto-unseal"

  - id: vault-writes-back-with-majority
    sentence: Vault accepts writes again within {bound} after its two killed nodes are restarted
    case_name: Vault accepts writes again within 15 s after two dead nodes of three are started again
    component: vault
    experiments: [vault-two-kill]
    checker: after_heal
    arguments: {paths: ["{store}/persistent", "{store}/fresh"]}
    bound: 15000
    unit: ms after the fault
    reason: >-
      As vault-writes-back-after-two, counted from the start of the two nodes; before it, no write may be acknowledged.
    source: "Vault: >= 3 nodes, Raft, auto-unseal"

  - id: postgresql-survives-a-power-cut
    sentence: PostgreSQL accepts writes again within {bound} after all its servers were killed at once
    component: postgresql
    experiments: [postgresql-all-kill]
    checker: outage
    arguments: {paths: ["{store}/persistent", "{store}/fresh"]}
    bound: 30000
    unit: ms
    reason: >-
      Each server replays its log. The old primary resumes once the others answer that none of them can fail over, at
      the latest after the failover window (10 s). Then the standbys replicate, since a commit waits for one, and
      PgPool, which had no server left, learns which one is the primary.
    source: "PostgreSQL: 3 replicas, streaming replication"

  - id: logins-recover-after-a-power-cut
    sentence: Logins succeed again within {bound} after all PostgreSQL servers were killed at once
    component: identity
    experiments: [postgresql-all-kill]
    checker: outage
    arguments: {paths: [login]}
    bound: 30000
    unit: ms
    reason: Logins have the same bound as PostgreSQL's writes; see logins-recover-with-postgresql.
    source: "ZITADEL: database PostgreSQL-HA"

  - id: postgresql-writes-back-after-two
    sentence: PostgreSQL accepts writes again within {bound} after its primary and then the new primary are killed
    case_name: PostgreSQL accepts writes again within 60 s after its primary and then the new one were killed
    component: postgresql
    experiments: [postgresql-kill-again]
    checker: outage
    arguments: {paths: ["{store}/persistent", "{store}/fresh"]}
    bound: 60000
    unit: ms
    reason: >-
      The first failover takes 12 s. Then the remaining standby may have no repmgrd that knows the second primary. In
      that case a majority of standbys promotes one after 30 s (PG_ORPHAN_TIMEOUT), for which the first victim must
      answer again, and PgPool follows.
    source: "PostgreSQL: 3 replicas + 2 PgPool, failover automatic"

  - id: logins-recover-after-two
    sentence: Logins succeed again within {bound} after the PostgreSQL primary and then the new primary are killed
    case_name: Logins succeed again within 60 s after the PostgreSQL primary and then the new one were killed
    component: identity
    experiments: [postgresql-kill-again]
    checker: outage
    arguments: {paths: [login]}
    bound: 60000
    unit: ms
    reason: Logins have the same bound as PostgreSQL's writes; see logins-recover-with-postgresql.
    source: "ZITADEL: database PostgreSQL-HA"

  - id: one-leader-at-a-time-after-two
    sentence: Two leaders never accept writes at the same time, even if the first one leads again later
    case_name: Nothing is acknowledged by two leaders in turn, also when leadership goes back to the first
    component: "{component}"
    applies_to: {tags: [second-at-a-stage]}
    experiments: [vault-kill-again, postgresql-kill-again]
    anywhere: {tags: [second-at-a-stage], except: [nameless]}
    checker: single_leader
    arguments: {changes: 2}
    bound: 0
    unit: turns
    reason: As one-leader-acknowledges, but after a second fault the first victim may lead again.
    source: "Vault, PostgreSQL: failover automatic"

  - id: one-leader-at-a-time-while-pods-are-replaced
    sentence: Two leaders never accept writes at the same time while every pod is replaced
    case_name: Nothing is acknowledged by two leaders in turn while every pod is replaced
    component: "{component}"
    applies_to: {tags: [every-pod-replaced], components: [vault, postgresql, redis]}
    anywhere: {tags: [every-pod-replaced], except: [nameless]}
    checker: single_leader
    arguments: {changes: 3}
    bound: 0
    unit: turns
    reason: >-
      As leaders-change-no-oftener-than-pods. If two servers led at once, the acknowledging server would change more
      often than that within a second.
    source: "Vault, PostgreSQL, Redis: failover automatic"

  - id: one-leader-at-a-time-while-pods-are-replaced-twice
    sentence: Two leaders never accept writes at the same time while a change is rolled out and back
    case_name: Nothing is acknowledged by two leaders in turn while every pod is replaced, and then once more
    component: "{component}"
    applies_to: {tags: [every-pod-replaced-twice]}
    checker: single_leader
    arguments: {changes: 8}
    bound: 0
    unit: turns
    reason: >-
      Each replaced pod may have led, and may lead again: up to eight times when PostgreSQL is scaled to five servers
      and back to three.
    source: "Vault, PostgreSQL, Redis: failover automatic"

  - id: two-faults-two-failovers
    sentence: Two faults cause at most two leader changes
    component: "{component}"
    experiments: [vault-kill-again, postgresql-kill-again]
    checker: failover
    bound: 2
    unit: leader changes
    reason: >-
      As one-failover, for each of the two faults.
    source: "Vault, PostgreSQL: failover automatic"

  - id: redis-survives-a-power-cut
    sentence: A Redis set accepts writes again within {bound} after all Redis servers were killed at once
    component: redis
    experiments: [redis-all-kill]
    checker: outage
    arguments: {paths: ["redis-{set}/persistent", "redis-{set}/fresh"]}
    bound: 15000
    unit: ms
    reason: >-
      The replica is back within a second. The old master waits until the Sentinels name the replica or their failover
      window is over (down-after 2 s + 6 s). Then it becomes a replica or resumes, and writes wait until the two are
      synchronised (2 s).
    source: "Redis: 3 masters + 3 replicas + 3 Sentinels, persistent volumes"

  - id: power-cut-loss-is-bounded
    sentence: When all Redis servers are killed at once, at most the last {bound} of writes are lost
    case_name: "All Redis servers are killed at once: what is lost was acknowledged within 2 s before"
    component: redis
    experiments: [redis-all-kill]
    checker: bounded_loss
    arguments: {stores: all, side: before, copies: {postgresql: 3, vault: 3, redis: 2}}
    bound: 2000
    unit: ms before the fault
    reason: >-
      A master acknowledges a write before its replica has it. When both die, that write may be in only one file, and
      Sentinel may promote the other server. With appendfsync everysec, a server keeps writes in its memory for up to 2
      s while the disk is busy with an fsync.
    source: "Redis: persistent volumes"

  - id: other-stores-keep-writing
    sentence: No write to PostgreSQL or Vault fails
    case_name: Writes on PostgreSQL and Vault go on without one failure
    component: bystanders
    experiments: [redis-all-kill, redis-rolling-restart]
    checker: steady
    arguments: {paths: [postgresql/persistent, vault/persistent]}
    bound: 0
    unit: writes
    reason: As bystanders-keep-writing, but here the other Redis sets are hit as well.
    source: "Vault, PostgreSQL: each with its own failover"

  - id: no-store-loses-anything
    sentence: No acknowledged write is lost or duplicated in any store, and no refused write is stored
    case_name: No acknowledged write on any store is lost, refused yet there, or there twice
    component: bystanders
    applies_to: {tags: [every-store]}
    checker: durability
    arguments: {stores: all, copies: {postgresql: 3, vault: 3, redis: 2}}
    bound: 0
    unit: writes
    reason: The edge stores nothing. It could only do harm by sending a write twice, or to a server that does not lead.
    source: "Vault, PostgreSQL, Redis: each with its own failover"

  # The leader is frozen or cut off: it runs but does not answer
  - id: vault-writes-back-without-answer
    sentence: Vault accepts writes again within {bound} after its leader is frozen or cut off
    component: vault
    applies_to: {tags: [leader-returns, ended-at-a-stage], components: [vault]}
    checker: outage
    arguments: {paths: ["{store}/persistent", "{store}/fresh"]}
    bound: 8000
    unit: ms
    reason: >-
      Raft counts missing heartbeats, whatever their cause, so the elections are the same as for a leader that is
      killed.
    source: "Vault: >= 3 nodes, Raft, failover automatic"

  - id: postgresql-writes-back-without-answer
    sentence: PostgreSQL accepts writes again within {bound} after its primary is frozen or cut off
    component: postgresql
    applies_to: {tags: [ended-at-a-stage], components: [postgresql]}
    experiments: [postgresql-primary-freeze, postgresql-primary-isolate]
    checker: outage
    arguments: {paths: ["{store}/persistent", "{store}/fresh"]}
    bound: 20000
    unit: ms
    reason: >-
      A port that neither answers nor refuses costs each of repmgr's attempts its connection timeout: monitor interval 1
      s + 3 x (2 s + 1 s) + elections 3 s + promotion 1 s + reattaching 1.5 s + PgPool 2.5 s = 18 s. This is longer than
      for a primary that is killed (12 s), so it has its own promise.
    source: "PostgreSQL: 3 replicas + 2 PgPool, failover automatic"

  - id: logins-recover-without-answer
    sentence: Logins succeed again within {bound} after the PostgreSQL primary is frozen or cut off
    component: identity
    applies_to: {tags: [ended-at-a-stage], components: [postgresql]}
    experiments: [postgresql-primary-freeze, postgresql-primary-isolate]
    checker: outage
    arguments: {paths: [login]}
    bound: 20000
    unit: ms
    reason: >-
      Logins have the same bound as PostgreSQL's writes: identity's connection attempts time out after 2 s, and its
      statements, with their connection, after 5 s.
    source: "ZITADEL: database PostgreSQL-HA"

  - id: redis-writes-back-after-the-fault
    sentence: A Redis set accepts writes again within {bound} after its frozen or cut-off master is back
    component: redis
    applies_to: {tags: [ended-at-a-stage], components: [redis]}
    experiments: [redis-master-freeze, redis-master-isolate]
    checker: after_heal
    arguments: {paths: ["redis-{set}/persistent", "redis-{set}/fresh"]}
    bound: 15000
    unit: ms after the fault
    reason: >-
      Each master has one replica, and writes are refused until that peer is back, so that none is lost. Sentinel
      demotes a returned master only after it has claimed to be one for 8 s (four hello periods), with the next INFO;
      then it must synchronise.
    source: "Redis: 3 masters + 3 replicas + 3 Sentinels, failover automatic"

  - id: partition-loss-is-bounded
    sentence: When a Redis master is cut off from its peers, at most the first {bound} of writes are lost
    case_name: "A Redis master is cut off from its peers: what is lost was acknowledged within 4 s after"
    component: redis
    experiments: [redis-master-isolate]
    checker: bounded_loss
    arguments: {stores: under-fault, side: after, copies: {redis: 2}}
    bound: 4000
    unit: ms after the fault
    reason: >-
      A master stops acknowledging when its replica has been silent for more than min-replicas-max-lag (2 s). It counts
      whole seconds and checks once a second, so this may take 4 s. Writes that it accepts until then are lost when the
      other side fails over.
    source: "Redis: replication, failover automatic"

  # A whole node is lost, with everything that runs on it
  - id: node-lost-postgresql-writes
    sentence: PostgreSQL accepts writes again within {bound} after the node under its primary is lost
    component: postgresql
    applies_to: {tags: [node-lost], components: [postgresql]}
    checker: outage
    arguments: {paths: [postgresql/persistent, postgresql/fresh]}
    bound: 30000
    unit: ms
    reason: >-
      A lost node does not refuse connections, so they time out, as with a primary that is cut off (20 s). A PgPool and
      an edge are lost with it, and Services still lead there until the control plane has noticed (8 to 10 s with a
      grace of 16 s).
    source: "PostgreSQL: 3 replicas + 2 PgPool, failover automatic"

  - id: node-lost-vault-writes
    sentence: Vault accepts writes again within {bound} after a node is lost
    component: vault
    applies_to: {tags: [node-lost]}
    checker: outage
    arguments: {paths: [vault/persistent, vault/fresh]}
    bound: 30000
    unit: ms
    reason: >-
      If Vault's leader was on the node, an election takes 8 s at most. A lost edge stays in the Service for 8 to 10 s
      with a grace of 16 s.
    source: "Vault: >= 3 nodes, Raft, failover automatic"

  - id: node-lost-logins
    sentence: Logins succeed again within {bound} after the node under PostgreSQL's primary is lost
    component: identity
    applies_to: {tags: [node-lost], components: [postgresql]}
    checker: outage
    arguments: {paths: [login]}
    bound: 30000
    unit: ms
    reason: Logins have the same bound as PostgreSQL's writes; an identity node and an edge may be lost as well.
    source: "ZITADEL: >= 2 nodes behind a load balancer; database PostgreSQL-HA"

  - id: node-lost-redis-reads
    sentence: Every Redis set can be read again within {bound} after a node is lost
    component: redis
    applies_to: {tags: [node-lost]}
    checker: outage
    arguments: {paths: [redis-1/read, redis-2/read, redis-3/read]}
    bound: 30000
    unit: ms
    reason: >-
      Reads need a master but no replica. Sentinel's failover takes 6 s, and one of the three Sentinels may be lost.
    source: "Redis: 3 masters + 3 replicas + 3 Sentinels, failover automatic"

  - id: node-back-redis-writes
    sentence: Every Redis set accepts writes again within {bound} after the lost node is back
    component: redis
    applies_to: {tags: [node-lost]}
    checker: after_heal
    arguments: {paths: [redis-1/persistent, redis-2/persistent, redis-3/persistent]}
    bound: 60000
    unit: ms after the fault
    reason: >-
      Each master has one replica, so a set that has lost a server refuses writes until it is back, and loses none. The
      server returns with its node: the kubelet starts and creates new sandboxes (10 to 20 s), a returned master is
      demoted after 8 s, and then the two synchronise.
    source: "Redis: 3 masters + 3 replicas + 3 Sentinels, persistent volumes"

  - id: node-lost-postgresql-loses-nothing
    sentence: When a node is lost, no acknowledged write to PostgreSQL is lost or duplicated, and no refused write is stored
    case_name: No acknowledged write on PostgreSQL is lost, refused yet there, or there twice when a node is lost
    component: postgresql
    applies_to: {tags: [node-lost]}
    checker: durability
    arguments: {stores: postgresql, copies: {postgresql: 3}}
    bound: 0
    unit: writes
    reason: A commit waits for one synchronous standby, and standbys are on other nodes.
    source: "PostgreSQL: 3 replicas, streaming replication"

  - id: node-lost-vault-loses-nothing
    sentence: When a node is lost, no acknowledged write to Vault is lost or duplicated, and no refused write is stored
    case_name: No acknowledged write on Vault is lost, refused yet there, or there twice when a node is lost
    component: vault
    applies_to: {tags: [node-lost]}
    checker: durability
    arguments: {stores: vault, copies: {vault: 3}}
    bound: 0
    unit: writes
    reason: Vault commits by majority, and its servers are on different nodes.
    source: "Vault: Raft storage"

  - id: node-lost-redis-loss-is-bounded
    sentence: When a node is killed, Redis loses at most the last {bound} of writes
    case_name: "A node is killed: what Redis loses was acknowledged in the second before"
    component: redis
    experiments: [node-kill, control-plane-kill]
    checker: bounded_loss
    arguments: {stores: redis, side: before, copies: {redis: 2}}
    bound: 1000
    unit: ms before the fault
    reason: A master acknowledges a write before its replica has it, and the replica takes over without it.
    source: "Redis: replication, failover automatic"

  - id: node-away-redis-loss-is-bounded
    sentence: When a node is frozen or cut off, Redis loses at most the first {bound} of writes
    case_name: "A node is frozen or cut off: what Redis loses was acknowledged within 4 s after"
    component: redis
    experiments: [node-pause, node-isolate]
    checker: bounded_loss
    arguments: {stores: redis, side: after, copies: {redis: 2}}
    bound: 4000
    unit: ms after the fault
    reason: As partition-loss-is-bounded; the run's clients are on the other side and cannot write to the lost node.
    source: "Redis: replication, failover automatic"

  - id: no-login-fails-without-control-plane
    sentence: Only logins in flight fail when the control plane is lost
    case_name: No login fails because the control plane is lost, but those open at that moment
    component: identity
    experiments: [control-plane-kill]
    checker: logins
    bound: 0
    unit: logins
    reason: >-
      The platform's servers find each other without the API, and no leader that a login needs is on that node: the
      steady state requires PostgreSQL's primary to be elsewhere, and Redis is only a cache.
    source: "ZITADEL: >= 2 nodes behind a load balancer"

  - id: node-back-postgresql-redundant
    sentence: Both PostgreSQL standbys replicate again within {bound} after the node is back
    case_name: Both PostgreSQL standbys stream again within 120 s after the node is back
    component: postgresql
    applies_to: {tags: [node-lost], components: [postgresql]}
    checker: redundancy
    arguments: {since: heal}
    bound: 120000
    unit: ms after the fault
    reason: The kubelet first starts and creates new sandboxes, then the old primary rejoins as after a kill (60 s).
    source: "PostgreSQL: 3 replicas, streaming replication"

  # Redundancy of components without a leader, and after faults that last
  - id: pgpool-redundant-again
    sentence: Both PgPools follow the primary again within {bound} of the end of the fault
    component: pgpool
    experiments: [pgpool-kill]
    checker: redundancy
    arguments: {since: heal}
    bound: 30000
    unit: ms after the fault
    reason: A restart waits until every server answers (at most 6 s); the bound includes a crash back-off of 10 s.
    source: "PostgreSQL: 2 PgPool"

  - id: sentinel-redundant-again
    sentence: All Sentinels know each other and agree on every master again within {bound} of the end of the fault
    component: sentinel
    experiments: [sentinel-kill, sentinel-two-kill]
    checker: redundancy
    arguments: {since: heal}
    bound: 30000
    unit: ms after the fault
    reason: >-
      A Sentinel keeps what it knows in its configuration, and a hello (2 s) makes the others reconnect. The bound
      includes a crash back-off of 10 s and the next INFO (10 s).
    source: "Redis: 3 Sentinels"

  - id: edge-redundant-again
    sentence: Both edges answer again within {bound} of the end of the fault
    component: edge
    experiments: [edge-kill]
    checker: redundancy
    arguments: {since: heal}
    bound: 15000
    unit: ms after the fault
    reason: HAProxy starts within a second; the bound includes a crash back-off of 10 s.
    source: "ingress controller: the entrance"

  - id: postgresql-redundant-after-two
    sentence: Both PostgreSQL standbys replicate again within {bound} after two kills in a row
    case_name: Both PostgreSQL standbys stream again within 90 s after two kills in a row
    component: postgresql
    applies_to: {tags: [second-at-a-stage], components: [postgresql]}
    experiments: [postgresql-kill-again]
    checker: redundancy
    bound: 90000
    unit: ms
    reason: Writes may take 60 s to succeed again; then the last victim rejoins, as in postgresql-redundant-again.
    source: "PostgreSQL: 3 replicas, streaming replication"

  - id: redis-redundant-after-a-power-cut
    sentence: Every Redis set is fully redundant again within {bound} after all servers were killed at once
    case_name: Every Redis set is complete and agreed on again within 60 s after all servers were killed at once
    component: redis
    experiments: [redis-all-kill]
    checker: redundancy
    bound: 60000
    unit: ms
    reason: >-
      Three sets fail over or restart at the same time, and the Sentinels' next INFO follows (10 s). The bound is twice
      that of one set.
    source: "Redis: 3 masters + 3 replicas + 3 Sentinels"

  - id: redundant-after-the-fault
    sentence: Full redundancy is back within {bound} after the fault has ended
    component: "{component}"
    applies_to: {tags: [held-then-undone]}
    checker: redundancy
    arguments: {since: heal}
    bound: 60000
    unit: ms after the fault
    reason: >-
      The returned server must catch up. An old leader must notice that it was replaced and discard its own history;
      PostgreSQL may have to copy the whole database.
    source: "Vault, PostgreSQL, Redis: failover automatic"

  # Mail
  - id: every-mail-arrives-once
    sentence: Every accepted mail reaches its mailbox unchanged and exactly once, and no refused mail does
    case_name: Every acknowledged mail is in its mailbox, unchanged and once, and no refused one is
    component: mail
    applies_to: {tags: [with-mail]}
    checker: durability
    arguments: {stores: dovecot, copies: {}}
    bound: 0
    unit: mails
    reason: >-
      Postfix accepts a mail once it is on its own disk, and removes it once it is on Dovecot's. If Dovecot's answer was
      cut off, Postfix sends the mail again, and the duplicate is removed within five seconds.
    source: "Mailu: Postfix, Dovecot, Roundcube, nginx"

  - id: mail-survives-its-stores
    sentence: Every accepted mail arrives unchanged and exactly once, even if PostgreSQL and Redis lose their leaders
    case_name: Every acknowledged mail arrives, unchanged and once, though PostgreSQL and Redis lose their leaders
    component: mail
    experiments: [mail-stores-kill]
    checker: durability
    arguments: {stores: dovecot, copies: {}}
    bound: 0
    unit: mails
    reason: Neither store holds the mails themselves; Postfix keeps a mail until it can look up its mailbox.
    source: "Mailu: Postfix, Dovecot, Roundcube, nginx"

  - id: mail-is-taken-again
    sentence: Mail is accepted again within {bound} after a Postfix, front-end or webmail server is killed
    case_name: Mail is taken again within 1.5 s after a Postfix, a front or a webmail is killed
    component: mail
    applies_to: {tags: [with-mail], components: [postfix, mailfront, webmail]}
    checker: outage
    arguments: {paths: [dovecot/fresh]}
    bound: 1500
    unit: ms
    reason: &other-one >-
      There are two of each, and a refused client tries the other one at once. A server that does not even refuse costs
      its timeout: 1 s for a webmail server, 1.5 s for Postfix (connection and greeting).
    source: "Mailu: 2 or more in front"

  - id: mail-is-read-and-shown-again
    sentence: Mailboxes and webmail open again within {bound} after a Postfix, front-end or webmail server is killed
    case_name: Mailboxes and the webmail open again within 1.5 s after a Postfix, a front or a webmail is killed
    component: mail
    applies_to: {tags: [with-mail], components: [postfix, mailfront, webmail]}
    checker: outage
    arguments: {paths: [dovecot/read, dovecot/webmail]}
    bound: 1500
    unit: ms
    reason: *other-one
    source: "Mailu: 2 or more in front"

  - id: mail-is-taken-without-dovecot
    sentence: Mail is accepted without interruption when Dovecot is killed
    case_name: Mail is taken all the while when Dovecot is killed
    component: mail
    experiments: [dovecot-kill]
    checker: outage
    arguments: {paths: [dovecot/fresh]}
    bound: 0
    unit: ms
    reason: The webmail servers check passwords, and Postfix keeps what it cannot deliver yet.
    source: "Mailu: Postfix, Dovecot, Roundcube, nginx"

  - id: mailboxes-open-again
    sentence: Mailboxes open again within {bound} after Dovecot is killed
    component: mail
    experiments: [dovecot-kill]
    checker: outage
    arguments: {paths: [dovecot/read]}
    bound: 3000
    unit: ms
    reason: >-
      There is only one Dovecot, so this is the outage of a single instance: its supervisor checks once a second, and
      Dovecot starts within another second.
    source: "Mailu: Postfix, Dovecot, Roundcube, nginx"

  - id: mail-survives-a-power-cut
    sentence: Mail, mailboxes and webmail work again within {bound} after all mail servers are killed
    case_name: Mail is taken, mailboxes and the webmail open again within 8 s after all servers of the mail are killed
    component: mail
    experiments: [mail-all-kill]
    checker: outage
    arguments: {paths: [dovecot/fresh, dovecot/read, dovecot/webmail]}
    bound: 8000
    unit: ms
    reason: >-
      As mailboxes-open-again, for seven servers that start at the same time. They are killed one kind after another,
      which takes a second or two, and a Postfix whose first service failed waits a second.
    source: "Mailu: Postfix, Dovecot, Roundcube, nginx"

  - id: mail-is-taken-after-postgresql
    sentence: Mail is accepted again within {bound} after the PostgreSQL primary and a Redis master are killed
    case_name: Mail is taken again within 14 s after the PostgreSQL primary and a Redis master are killed
    component: mail
    experiments: [mail-stores-kill]
    checker: outage
    arguments: {paths: [dovecot/fresh]}
    bound: 14000
    unit: ms
    reason: Passwords are in PostgreSQL, which may take 12 s to accept writes again; reconnecting takes 2 s.
    source: "Mailu: users in PostgreSQL-HA"

  - id: mail-redundant-again
    sentence: All mail servers answer again within {bound} after any of them is killed
    case_name: All servers of the mail answer again within 20 s after they were killed
    component: mail
    applies_to: {tags: [with-mail]}
    checker: redundancy
    bound: 20000
    unit: ms
    reason: Killed servers stay down for 5 s; the bound includes a crash back-off of 10 s.
    source: "Mailu: Postfix, Dovecot, Roundcube, nginx"

  # Events
  - id: events-arrive-in-time
    sentence: Every event reaches its consumer within {bound}, even if the active relay or the consumer is killed
    case_name: Every event reaches its consumer within 8 s, also while the active relay or the consumer is killed
    component: eventrelay
    applies_to: {tags: [one-component], components: [eventrelay]}
    checker: events_arrive
    bound: 8000
    unit: ms
    reason: >-
      The standby relay takes over when the lease has expired (3 s) and it next asks for it; a consumer restarts in 1 to
      3 s. Then the event waits for its batch (1 s), which is the owner's own setting. A shorter bound would require
      failovers for short interruptions.
    source: "ZITADEL: event streaming with priority queues; events: batchTimeout 1s"

  - id: eventrelay-configured-bound
    sentence: The event relay's current settings delay no event by more than {bound}
    case_name: The event relay's live configuration lets no event be later than 8 s
    component: eventrelay
    experiments: [eventrelay-active-kill, eventrelay-consumer-kill]
    checker: configured
    bound: 8000
    unit: ms
    reason: If the timeouts allow a longer outage than promised, the promise is kept only by luck.
    source: docs/measuring.md, bounds

  - id: events-below-configured-bound
    sentence: No event takes longer than the event relay's current settings allow
    case_name: No event is later than what the event relay's live configuration allows
    component: eventrelay
    experiments: [eventrelay-active-kill, eventrelay-consumer-kill]
    checker: events_arrive
    bound: null
    unit: ms
    reason: A later event means that the formula misses a cause, and the next event may break the promise.
    source: docs/measuring.md, bounds

  - id: every-event-is-delivered
    sentence: Every event that ZITADEL writes is delivered through the right queue, and no other event is
    case_name: Every event ZITADEL wrote is delivered from its own list, and none that it did not write
    component: eventrelay
    applies_to: {tags: [one-component], components: [eventrelay]}
    checker: events_delivered
    bound: 0
    unit: events
    reason: >-
      A batch is appended together with its cursor or not at all, and leaves its processing list only when its work is
      committed. A crash at any point therefore repeats a batch and never skips one.
    source: "ZITADEL: event streaming with priority queues"

  - id: events-have-their-effect-once
    sentence: No event takes effect twice, even if it is sent again
    case_name: No event has its effect twice, whatever is sent again
    component: eventrelay
    applies_to: {tags: [one-component], components: [eventrelay]}
    checker: events_once
    bound: 0
    unit: events
    reason: The consumer commits the ids of a batch in the same transaction as its work, in its own database.
    source: "ZITADEL: event streaming with priority queues"

  - id: events-keep-their-order
    sentence: Each queue delivers its events in the order in which ZITADEL wrote them
    case_name: Events are delivered in the order in which ZITADEL wrote them, list by list
    component: eventrelay
    applies_to: {tags: [one-component], components: [eventrelay]}
    checker: events_in_order
    bound: 0
    unit: events
    reason: >-
      One relay at a time appends events, with one cursor, and one consumer at a time works on a queue. The next
      consumer begins with the unfinished batch.
    source: "ZITADEL: event streaming with priority queues"

  - id: no-login-fails-without-events
    sentence: No login fails because the event relay or a consumer is killed
    component: identity
    applies_to: {tags: [one-component], components: [eventrelay]}
    checker: logins
    bound: 0
    unit: logins
    reason: Events are read from the database afterwards; no step of a login waits for a relay.
    source: "ZITADEL: event streaming with priority queues"

  - id: eventrelay-redundant-again
    sentence: An active relay, a standby relay and the consumer are running again within {bound}
    case_name: One relay is active, the other stands by and the consumer works again within 30 s
    component: eventrelay
    experiments: [eventrelay-active-kill, eventrelay-consumer-kill]
    checker: redundancy
    bound: 30000
    unit: ms
    reason: >-
      A restart, with the connections to PostgreSQL and Redis, takes 1 to 3 s; the bound includes a crash back-off of 10
      s.
    source: "ZITADEL: event streaming with priority queues"

  # Through a cluster's API: a pod is deleted, a workload restarted, a node drained
  - id: vault-writes-back-after-its-pod
    sentence: Vault accepts writes again within {bound} after the pod of its leader is deleted
    component: vault
    applies_to: {tags: [leader-pod-deleted], components: [vault]}
    experiments: [postgresql-primary-drain, postgresql-standby-drain]
    checker: outage
    arguments: {paths: [vault/persistent, vault/fresh]}
    bound: 10000
    unit: ms
    reason: As vault-writes-back, counted from the deletion. The server is told to stop a moment later and may take 2 s.
    source: "Vault: >= 3 nodes, Raft, failover automatic"

  - id: postgresql-writes-back-after-its-pod
    sentence: PostgreSQL accepts writes again within {bound} after the pod of its primary is deleted
    component: postgresql
    applies_to: {tags: [leader-pod-deleted], components: [postgresql]}
    checker: outage
    arguments: {paths: ["{store}/persistent", "{store}/fresh"]}
    bound: 15000
    unit: ms
    reason: >-
      As postgresql-writes-back, counted from the deletion. An orderly shutdown writes a checkpoint and waits until the
      standbys have it; only then does repmgr notice that the primary is gone.
    source: "PostgreSQL: 3 replicas + 2 PgPool, streaming replication, failover automatic"

  - id: redis-writes-back-after-its-pod
    sentence: A Redis set accepts writes again within {bound} after the pod of its master is deleted
    component: redis
    experiments: [redis-master-pod-delete, redis-master-pod-force]
    checker: outage
    arguments: {paths: ["redis-{set}/persistent", "redis-{set}/fresh"]}
    bound: 10000
    unit: ms
    reason: >-
      As redis-writes-back. The replica that writes wait for is a new pod, which must be scheduled, mount its volume and
      get its new address into DNS.
    source: "Redis: 3 masters + 3 replicas + 3 Sentinels, failover automatic"

  - id: logins-recover-after-a-postgresql-pod
    sentence: Logins succeed again within {bound} after the pod of the PostgreSQL primary is deleted
    component: identity
    applies_to: {tags: [leader-pod-deleted], components: [postgresql]}
    checker: outage
    arguments: {paths: [login]}
    bound: 15000
    unit: ms
    reason: Logins have the same bound as PostgreSQL's writes; see logins-recover-with-postgresql.
    source: "ZITADEL: database PostgreSQL-HA"

  - id: vault-is-upgraded-in-service
    sentence: While every Vault pod is replaced, writes are never interrupted for more than {bound} at a time
    case_name: While every Vault pod is replaced, writes are never away for more than 10 s at a time
    component: vault
    experiments: [vault-rolling-restart, vault-configuration-change]
    checker: each_outage
    arguments: {paths: ["{store}/persistent", "{store}/fresh"]}
    bound: 10000
    unit: ms at a time
    reason: >-
      A rolling restart deletes one pod after another, and each may be the leader; see vault-writes-back-after-its-pod.
    source: "Vault: >= 3 nodes, Raft, failover automatic"

  - id: postgresql-is-upgraded-in-service
    sentence: While every PostgreSQL pod is replaced, writes and logins are never interrupted for more than {bound} at a time
    case_name: While every PostgreSQL pod is replaced, writes and logins are never away for more than 15 s at a time
    component: postgresql
    experiments: [postgresql-rolling-restart]
    checker: each_outage
    arguments: {paths: ["{store}/persistent", "{store}/fresh", login]}
    bound: 15000
    unit: ms at a time
    reason: >-
      A rolling restart deletes one pod after another, and each may be the primary; see
      postgresql-writes-back-after-its-pod.
    source: "PostgreSQL: 3 replicas + 2 PgPool, streaming replication, failover automatic"

  - id: redis-is-upgraded-in-service
    sentence: While every Redis pod is replaced, writes to a set are never interrupted for more than {bound} at a time
    case_name: While every Redis pod is replaced, writes to a set are never away for more than 10 s at a time
    component: redis
    experiments: [redis-rolling-restart]
    checker: each_outage
    arguments: {paths: ["redis-{set}/persistent", "redis-{set}/fresh"]}
    bound: 10000
    unit: ms at a time
    reason: >-
      Each pod of a set is replaced once, as master or as the replica that writes wait for; see
      redis-writes-back-after-its-pod.
    source: "Redis: 3 masters + 3 replicas + 3 Sentinels, failover automatic"

  - id: postgresql-is-scaled-in-service
    sentence: While PostgreSQL is scaled to five servers and back, writes and logins are never interrupted for more than {bound} at a time
    case_name: While PostgreSQL is scaled to five and back, writes and logins are never away for more than 30 s at a time
    component: postgresql
    experiments: [postgresql-scale]
    checker: each_outage
    arguments: {paths: ["{store}/persistent", "{store}/fresh", login]}
    bound: 30000
    unit: ms at a time
    reason: >-
      Every server restarts to learn its new peers, and so does every PgPool at the same time. The server that takes
      over from the first primary is often the next to restart, so the bound is twice that of
      postgresql-is-upgraded-in-service.
    source: "Procedures: scale"

  - id: logins-follow-while-edges-are-replaced
    sentence: While the edges restart for new Redis replicas, logins are never interrupted for more than {bound} at a time
    case_name: While the edges are replaced beside the Redis pods, logins are never away for more than 3 s at a time
    component: identity
    experiments: [redis-scale]
    checker: each_outage
    arguments: {paths: [login]}
    bound: 3000
    unit: ms at a time
    reason: An edge restarts to learn the new servers; see clients-follow-while-pods-are-replaced.
    source: "Procedures: scale"

  - id: redis-is-scaled-in-service
    sentence: While Redis masters gain and lose a second replica, writes are never interrupted for more than {bound} at a time
    case_name: While Redis masters get a second replica and lose it, writes are never away for more than 20 s at a time
    component: redis
    experiments: [redis-scale]
    checker: each_outage
    arguments: {paths: ["redis-{set}/persistent", "redis-{set}/fresh"]}
    bound: 20000
    unit: ms at a time
    reason: >-
      Scaling restarts no server, but the same upgrade restarts all of them if the release came from another chart. Both
      servers of a set may then restart in a row, so the bound is twice that of redis-is-upgraded-in-service.
    source: "Procedures: scale"

  - id: clients-follow-while-pods-are-replaced
    sentence: While all PgPools or edges are replaced, writes and logins are never interrupted for more than {bound} at a time
    case_name: While all PgPools or edges are replaced, writes and logins are never away for more than 3 s at a time
    component: "{component}"
    experiments: [pgpool-rolling-restart, edge-rolling-restart]
    checker: each_outage
    arguments: {paths: [postgresql/persistent, postgresql/fresh, login]}
    bound: 3000
    unit: ms at a time
    reason: >-
      As postgresql-survives-a-pgpool and logins-survive-an-edge: the other one is always up, and clients reopen their
      connections.
    source: "PostgreSQL: 2 PgPool; ingress controller: the entrance"

  - id: leaders-change-no-oftener-than-pods
    sentence: While every pod is replaced, the leader changes at most three times
    component: "{component}"
    applies_to: {tags: [every-pod-replaced], components: [vault, postgresql, redis]}
    checker: failover
    bound: 3
    unit: leader changes
    reason: Each of the three replaced pods (two in a Redis set) may have led. More changes have no cause.
    source: "Vault, PostgreSQL, Redis: failover automatic"

  - id: whole-again-after-every-pod-is-replaced
    sentence: Every pod is replaced and the component is redundant again within {bound}
    case_name: Every pod is a new one and the component is redundant again within 180 s
    component: "{component}"
    applies_to: {tags: [every-pod-replaced]}
    checker: redundancy
    bound: 180000
    unit: ms
    reason: Up to six servers are replaced one after another, and each may take up to 30 s to stop and be ready again.
    source: "Procedures: deploy"

  - id: redis-writes-back-after-a-drain
    sentence: Every Redis set accepts writes again within {bound} after a drained node returns to service
    case_name: Every Redis set accepts writes again within 15 s after a drained node is taken back
    component: redis
    experiments: [postgresql-primary-drain, postgresql-standby-drain]
    checker: after_heal
    arguments: {paths: [redis-1/persistent, redis-2/persistent, redis-3/persistent]}
    bound: 15000
    unit: ms after the fault
    reason: >-
      Each master has one replica, so a set refuses writes while one of its two servers waits for its node, and loses
      none. Then the pod starts and synchronises, as in redis-writes-back-after-the-fault.
    source: "Redis: 3 masters + 3 replicas + 3 Sentinels, failover automatic"

  - id: redis-reads-go-on-in-a-drain
    sentence: No read from any Redis set fails while a node is drained
    case_name: Reads from every Redis set go on without one failure while a node is drained
    component: redis
    experiments: [postgresql-primary-drain, postgresql-standby-drain]
    checker: steady
    arguments: {paths: [redis-1/read, redis-2/read, redis-3/read]}
    bound: 0
    unit: reads
    reason: No two servers of a set share a node; see redis-reads-go-on.
    source: "Redis: 3 masters + 3 replicas + 3 Sentinels"

  # The replicated volume and the tenant's application on it
  - id: uploads-lose-nothing
    sentence: No acknowledged part of a film is lost, changed or duplicated, and each film is converted once
    case_name: No acknowledged chunk of a film is lost, changed or there twice, and each film is converted once
    component: videoapp
    applies_to: {tags: [with-uploads]}
    checker: durability
    arguments: {stores: under-fault, copies: {videoapp: 2}}
    bound: 0
    unit: chunks
    reason: >-
      A chunk is acknowledged once its file is on every running replica and its row is committed. Every step can safely
      be repeated, so a client repeats whatever was not acknowledged.
    source: "Custom apps: video processing; Longhorn: 3 replicas of a volume"

  - id: uploads-go-on-without-a-replica
    sentence: Uploads are back within {bound} after a replica of the volume is killed
    component: replica
    experiments: [replica-kill]
    checker: outage
    arguments: {paths: [videoapp/upload]}
    bound: 2000
    unit: ms
    reason: >-
      The replica's connection ends with it, and the others have every write, so no client waits. An upload in progress
      may be slow for a moment, because the replica is rebuilt meanwhile.
    source: "Longhorn: 3 replicas of a volume, failover by itself"

  - id: uploads-back-after-a-hung-replica
    sentence: Uploads are back within {bound} after a replica of the volume hangs
    component: replica
    experiments: [replica-freeze]
    checker: outage
    arguments: {paths: [videoapp/upload]}
    bound: 12000
    unit: ms
    reason: >-
      A write waits for every replica. A silent one is detached after 8 s, as in Longhorn, and a ping every 2 s detects
      it; detaching it and finishing the writes that waited takes up to 2 s.
    source: "Longhorn: 3 replicas of a volume, failover by itself"

  - id: uploads-back-after-the-volume
    sentence: Uploads are back within {bound} after the volume's controller, or the server that mounts it, is killed
    component: "{component}"
    experiments: [volume-kill, fileservice-kill]
    checker: outage
    arguments: {paths: [videoapp/upload]}
    bound: 16000
    unit: ms
    reason: >-
      There is only one of each, since two would destroy the file system. The server that mounts the volume reconnects
      to a restarted controller after 1, 3, 7 and 15 s (QEMU's NBD client); a restarted file service first checks and
      mounts the file system.
    source: "Longhorn: 3 replicas of a volume, failover by itself"

  - id: uploads-back-after-an-instance
    sentence: Uploads are back within {bound} after an instance of the video application is killed
    component: videoapp
    experiments: [videoapp-kill]
    checker: outage
    arguments: {paths: [videoapp/upload]}
    bound: 3000
    unit: ms
    reason: >-
      The edge excludes a dead instance after three checks (1 s), and its requests in progress end after 2 s at most.
    source: "Custom apps: video processing"

  - id: uploads-back-after-the-primary
    sentence: Uploads are back within {bound} after the PostgreSQL primary is killed, without a restart of the application
    case_name: Uploads are back within 14 s after the PostgreSQL primary is killed, and nobody restarts the application
    component: videoapp
    experiments: [videoapp-without-primary]
    checker: outage
    arguments: {paths: [videoapp/upload]}
    bound: 14000
    unit: ms
    reason: As postgresql-writes-back, plus 2 s in which the application's pool reconnects.
    source: "Custom apps: video processing; PostgreSQL: failover automatic"

  - id: volume-whole-again
    sentence: The volume and the services that use it are fully redundant again within {bound}
    case_name: Full redundancy of the volume and of what lives on it is back within 40 s
    component: "{component}"
    applies_to: {tags: [heals-itself], components: [replica, volume, fileservice, videoapp]}
    checker: redundancy
    bound: 40000
    unit: ms
    reason: >-
      512 MB are copied to each returned replica, one after another, during uploads. A busy machine with two cores takes
      up to 15 s for one.
    source: "Longhorn: 3 replicas of a volume, failover by itself"

  # The experiment itself
  - id: fault-bites
    sentence: There is proof that the fault hit every intended server
    case_name: The fault hit every victim, and that is proven
    component: "{component}"
    applies_to: every
    anywhere: every
    checker: proof
    bound: 0
    unit: unproven victims
    reason: A fault without effect tests nothing.
    source: docs/architecture.md, a round

  - id: fault-is-gone
    sentence: The fault is completely undone
    case_name: Nothing of the fault is left
    component: "{component}"
    applies_to: every
    anywhere: every
    checker: residue
    bound: 0
    unit: things left
    reason: Remains of one fault would distort the next round and disturb everyone who uses the platform after the run.
    source: docs/architecture.md, a round

  - id: sessions-last
    sentence: Users stay logged in through the fault, and revoked or replaced sessions and tokens stay invalid
    case_name: Who was logged in before the fault still is after it, and what was revoked or replaced stays refused
    component: identity
    applies_to: every
    anywhere: {tags: [with-logins]}
    checker: sessions
    bound: 0
    unit: wrong answers
    reason: >-
      A lost session or token logs users out in the middle of their work. One that is valid again after it was revoked
      gives access to someone who must not have it.
    source: "ZITADEL: identity platform, sessions"

  - id: recording-counts
    sentence: The clients recorded enough operations for a valid verdict
    case_name: The clients watched closely enough for the round to count
    component: clients
    applies_to: every
    anywhere: every
    checker: recording
    bound: 20
    unit: "% of due operations not issued"
    reason: >-
      At least 80 % of the due operations must have been issued, and a whole window must have succeeded after the
      recovery; with fewer, an outage can hide between two probes.
    source: docs/measuring.md, silence proves nothing

  - id: normal-service
    sentence: Every client is served as well after the fault as before it
    component: clients
    applies_to: every
    anywhere: every
    checker: normal_service
    bound: 0
    unit: clients that are worse off
    reason: >-
      A platform that stays slow, or keeps failing now and then, has not recovered. Each client is compared with itself
      on the same machine, so the bound holds on any hardware.
    source: docs/measuring.md, normal service

  # Only for the platform of a platform file. `$event` is what happens, and `$suffix` is empty for the default kills.
  # chaosblink/runs/subjects.py has the other words, and the tags for what the file contains.
  - id: $component-writes-within$suffix
    sentence: Writes succeed again within {bound} after $event
    case_name: Writes succeed again in time after $event
    component: $component
    anywhere: {tags: [of-a-store], except: [storm, own-file, restarted, every-pod-replaced], bound: back_within}
    checker: outage
    arguments: {paths: ["{store}/persistent", "{store}/fresh"]}
    bound: null
    unit: ms
    reason: $component.back_within
    source: the platform file

  - id: $component-logins-within$suffix
    sentence: Logins succeed again within {bound} after $event
    case_name: Logins succeed again in time after $event
    component: $component
    anywhere: {tags: [with-logins], except: [storm, own-file, restarted, every-pod-replaced], bound: back_within}
    checker: outage
    arguments: {paths: [login]}
    bound: null
    unit: ms
    reason: $component.back_within
    source: the platform file

  - id: $component-applications-within$suffix
    sentence: Applications write again within {bound} after $event, without a restart
    case_name: Applications write again in time after $event
    component: $component
    anywhere: {tags: [with-applications], except: [storm, own-file, restarted, every-pod-replaced], bound: back_within}
    checker: applications
    bound: null
    unit: ms
    reason: $component.back_within
    source: the platform file

  - id: $component-writes-after-a-restart
    sentence: Writes succeed again within {bound} after the kubelet has restarted the leader
    case_name: Writes succeed again in time after a restart in place
    component: $component
    anywhere: {tags: [restarted], bound: back_within}
    checker: after_heal
    arguments: {paths: ["{store}/persistent", "{store}/fresh"]}
    bound: null
    unit: ms after the fault
    reason: $component.back_within. A kubelet waits longer before each further restart, which does not count.
    source: the platform file

  - id: $component-logins-after-a-restart
    sentence: Logins succeed again within {bound} after the kubelet has restarted the leader
    case_name: Logins succeed again in time after a restart in place
    component: $component
    anywhere: {tags: [logins-while-restarted], bound: back_within}
    checker: after_heal
    arguments: {paths: [login]}
    bound: null
    unit: ms after the fault
    reason: $component.back_within
    source: the platform file

  - id: $component-writes-while-replaced
    sentence: Writes never stop for more than {bound} while $event
    case_name: Writes never stop for long while $event
    component: $component
    anywhere: {tags: [every-pod-replaced], except: [storeless], bound: back_within}
    checker: each_outage
    arguments: {paths: ["{store}/persistent", "{store}/fresh"]}
    bound: null
    unit: ms at a time
    reason: $component.back_within
    source: the platform file

  - id: $component-logins-while-replaced
    sentence: Logins never stop for more than {bound} while $event
    case_name: Logins never stop for long while $event
    component: $component
    anywhere: {tags: [logins-while-replaced], bound: back_within}
    checker: each_outage
    arguments: {paths: [login]}
    bound: null
    unit: ms at a time
    reason: $component.back_within
    source: the platform file

  - id: $component-redundant-within$suffix
    sentence: Every server is back in service within {bound} after $event
    case_name: Every server is back in service in time after $event
    component: $component
    anywhere: {tags: [held-then-undone, heals-itself], except: [every-pod-replaced], bound: redundant_within}
    checker: redundancy
    arguments: {since: $since}
    bound: null
    unit: ms
    reason: $component.redundant_within. If the fault is held, the time counts from its end.
    source: the platform file

  - id: $component-loss-is-bounded$suffix
    sentence: When $event, only writes acknowledged within {bound} $side that are lost
    case_name: When $event, only the last writes are lost
    component: $component
    anywhere: {tags: [may-lose], except: [second-at-a-stage, every-pod-replaced], bound: may_lose}
    checker: bounded_loss
    arguments: {stores: under-fault, side: $side, copies: {}}
    bound: null
    unit: ms $side the fault
    reason: $store.may_lose
    source: the platform file

  - id: $component-loses-nothing
    sentence: No store loses an acknowledged write, except one that may lose some
    component: "{component}"
    anywhere: {tags: [hits-safe-stores]}
    checker: durability
    arguments: {stores: $safe_stores, copies: {}}
    bound: 0
    unit: writes
    reason: A drain, or a wave of a storm, may hit any store.
    source: the platform file

  - id: $name-within-$component$suffix
    sentence: The path $name answers again within {bound} after $event
    case_name: The path $name answers again in time after $event
    component: $name
    anywhere: {tags: [own-path], bound: back_within}
    checker: outage
    arguments: {paths: [$path]}
    bound: null
    unit: ms
    reason: back_within
    source: the platform file

  - id: $name-within-$component$suffix-each
    sentence: The path $name never stops answering for more than {bound}
    case_name: The path $name never stops answering for long
    component: $name
    anywhere: {tags: [own-path-in-waves], bound: back_within}
    checker: each_outage
    arguments: {paths: [$path]}
    bound: null
    unit: ms at a time
    reason: back_within
    source: the platform file

  - id: own-steady-state
    sentence: The experiment runs to its end, and its steady state holds
    component: "{component}"
    anywhere: {tags: [own-file]}
    checker: steady_state
    bound: 0
    unit: probes outside their tolerance
    reason: A user's own experiment states its expectation itself.
    source: the platform file
