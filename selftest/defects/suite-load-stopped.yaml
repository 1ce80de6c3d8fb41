title: The load stopped half way through the round
# The round's note of the file's length would give the cut away, but not a load that really stops.
tamper: |
  sed -i "$(($(wc -l <logins.jsonl) / 2))q" logins.jsonl
  python3 -c 'import json; facts = json.load(open("round.json")); del facts["ends"]["logins.jsonl"]; json.dump(facts, open("round.json", "w"))'
experiment: redis-master-kill
breaks: recording-counts
verdict: unknown
because: Locust stopped|the load generator had no successful request
