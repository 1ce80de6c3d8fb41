title: The load stopped half way through the round
tamper: sed -i "$(($(wc -l <logins.jsonl) / 2))q" logins.jsonl
experiment: redis-master-kill
breaks: recording-counts
verdict: unknown
because: Locust stopped|the load generator had no successful request
