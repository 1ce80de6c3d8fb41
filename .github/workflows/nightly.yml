# Runs the parts of `make nightly` side by side (docs/guides/nightly.md), and joins them into one page.
# "gate 2 3" is the second of three shards of the part `gate`. What a part does is in nightly/parts.py.
name: nightly
on:
  schedule:
    - cron: "17 2 * * 1-6"
    - cron: "17 2 * * 0"
  workflow_dispatch:
    inputs:
      rounds:
        description: Rounds of each default experiment
        default: "20"
      everything:
        description: Run every part, as on Sundays
        type: boolean
        default: false
permissions:
  contents: read
concurrency: nightly
jobs:
  daily:
    uses: ./.github/workflows/shards.yml
    with:
      rounds: ${{ inputs.rounds || '20' }}
      in-debian: >-
        ["gate 1 3", "gate 2 3", "gate 3 3", "local 1 4", "local 2 4", "local 3 4", "local 4 4", "highest-load"]
      on-the-runner: >-
        ["cluster 1 2", "cluster 2 2"]
  weekly:
    if: inputs.everything || github.event.schedule == '17 2 * * 0'
    uses: ./.github/workflows/shards.yml
    with:
      rounds: ${{ inputs.rounds || '20' }}
      in-debian: >-
        ["all-local 1 8", "all-local 2 8", "all-local 3 8", "all-local 4 8", "all-local 5 8", "all-local 6 8",
        "all-local 7 8", "all-local 8 8", "newest-libraries", "defects", "track-record", "test-long",
        "openbao 1 3", "openbao 2 3", "openbao 3 3", "staged 1 3", "staged 2 3", "staged 3 3",
        "hunt", "zitadel", "test", "ordinary-user"]
      on-the-runner: >-
        ["all-kind 1 7", "all-kind 2 7", "all-kind 3 7", "all-kind 4 7", "all-kind 5 7", "all-kind 6 7", "all-kind 7 7",
        "chaos-container", "test-hosts", "kind", "test-kind", "bitnami", "your-platform"]
  page:
    needs: [daily, weekly]
    if: ${{ !cancelled() }}
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    env:
      NIGHT: ${{ github.run_id }}-${{ github.run_attempt }}
      ROUNDS: ${{ inputs.rounds || '20' }}
      WEEKLY: ${{ needs.weekly.result != 'skipped' && 'weekly' || '' }}
      FOR_COMPARISONS: |
        reports/nights/trend-*.jsonl
        reports/nights/*/night.json
        reports/nights/*/*/result.json
        reports/nights/*/*/report/figures.json
        reports/nights/*/*/step-*/*/highest-load.json
    steps:
      - uses: actions/checkout@v6
      - run: .ci/nightly.sh install
      - uses: actions/cache/restore@v5
        with:
          path: ${{ env.FOR_COMPARISONS }}
          key: nights-${{ env.NIGHT }}
          restore-keys: nights-
      - run: .ci/nightly.sh run --prune 14
      - uses: actions/download-artifact@v8
        with:
          pattern: part *
          merge-multiple: true
          path: reports/nights/${{ env.NIGHT }}
      - run: .ci/nightly.sh run platform ${WEEKLY:+suite extras weekly} --rounds "$ROUNDS" --gate-zitadel release --night "$NIGHT" --page-only
      - run: cat "reports/nights/$NIGHT/summary.md" >>"$GITHUB_STEP_SUMMARY"
        if: always()
      - uses: actions/cache/save@v5
        if: always()
        with:
          path: ${{ env.FOR_COMPARISONS }}
          key: nights-${{ env.NIGHT }}
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: night
          path: reports/nights/${{ env.NIGHT }}
          overwrite: true
          retention-days: 14
