title: A former primary never rejoins
patches:
  - file: platform/chart/files/postgresql/role.sh
    old: decide_and_start() {
    new: decide_and_start() { ! was_primary || sleep infinity;
experiment: postgresql-primary-kill
wait_s: 32
breaks: postgresql-redundant-again
finds: [{what: not_redundant, detail: postgresql-0}]
