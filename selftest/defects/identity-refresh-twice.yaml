title: A refresh token works twice
patches:
  - {file: platform/identity/zitadel_standin/grants.py, old: SET spent_at = now(), new: SET spent_at = NULL}
experiment: redis-replica-kill
breaks: sessions-last
because: a replaced token, refresh \(refresh:accepted\)
rounds: 2
ci: fault
