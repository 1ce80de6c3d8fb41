title: The voters keep their WAL receivers during a promotion
patches:
  - file: platform/chart/files/postgresql/promote.sh
    old: $(detach "$INSTANCE $followers")
    new: $(every_answer | sed -n 's/ vote / /p')
experiment: postgresql-leader-thaws
breaks: nothing-acknowledged-is-lost
finds: [{what: lost, detail: primary}]
rounds: 3
