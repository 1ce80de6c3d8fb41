title: The load generator recorded nothing
tamper: truncate -s 0 logins.jsonl
experiment: redis-master-kill
breaks: recording-counts
verdict: unknown
because: the load generator had no successful request
