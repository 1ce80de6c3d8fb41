title: A commit waits for both standbys, so writes return only when the killed primary does
patches:
  - file: platform/chart/files/postgresql/configure.sh
    old: 'ANY $((needed > 0 ? needed : 1)) ('
    new: ANY 2 (
experiment: postgresql-primary-kill
breaks: recovers-by-itself
finds: [{clients: postgresql/persistent, needed_undo: 'True'}]
