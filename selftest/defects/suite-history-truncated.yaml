title: The clients' log lacks its last third
tamper: truncate -s "$(($(wc -c <history.jsonl) * 2 / 3))" history.jsonl
experiment: redis-master-kill
breaks: recording-counts
verdict: unknown
because: ends early, with
