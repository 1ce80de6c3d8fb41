# One report of the nightly: its shards run on machines of their own, then their folders are combined.
# Each shard computes its own experiments (.ci/shards.py), so that it depends on no other job.
name: shards
on:
  workflow_call:
    inputs:
      report: {type: string, required: true, description: A report of .ci/shards.py}
      shards: {type: string, required: true, description: "The shards' numbers, as in [1, 2, 3]"}
      artifact: {type: string, required: true, description: The name under which the combined run is kept}
      rounds: {type: string, default: "", description: "Rounds of each experiment [default: what its file says]"}
permissions:
  contents: read
env:
  REPORT: ${{ inputs.report }}
  ROUNDS: ${{ inputs.rounds }}
jobs:
  local:
    if: inputs.report != 'all-kind'
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        shard: ${{ fromJSON(inputs.shards) }}
    container:
      image: debian:12
      options: --init --privileged
    steps:
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends ca-certificates git make procps python3-venv
      - uses: actions/checkout@v4
      - run: .ci/nightly.sh install packages
      - run: .ci/nightly.sh shard "$REPORT" ${{ matrix.shard }} ${{ strategy.job-total }}
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: shard-${{ inputs.report }}-${{ matrix.shard }}
          path: reports/runs/
          overwrite: true
          retention-days: 7
  kind:
    if: inputs.report == 'all-kind'
    runs-on: ubuntu-24.04 # it has Docker, so kind uses its stock node image
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        shard: ${{ fromJSON(inputs.shards) }}
    steps:
      - uses: actions/checkout@v4
      - run: .ci/free-disk.sh
      - run: sudo --preserve-env=CI .ci/nightly.sh install packages-kind
      - run: sudo --preserve-env=CI,ROUNDS .ci/nightly.sh shard "$REPORT" ${{ matrix.shard }} ${{ strategy.job-total }}
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: shard-${{ inputs.report }}-${{ matrix.shard }}
          path: reports/runs/
          overwrite: true
          retention-days: 7
  combine:
    needs: [local, kind]
    if: ${{ !cancelled() }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - run: .ci/nightly.sh install
      - uses: actions/download-artifact@v4
        with:
          pattern: shard-${{ inputs.report }}-*
          path: ${{ runner.temp }}/shards
      - uses: actions/cache/restore@v4
        with:
          path: reports/trend.jsonl
          key: trend-${{ inputs.report }}-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: trend-${{ inputs.report }}-
      - run: .ci/nightly.sh combine "$REPORT" "$RUNNER_TEMP/shards"
      - uses: actions/cache/save@v4
        if: always()
        with:
          path: reports/trend.jsonl
          key: trend-${{ inputs.report }}-${{ github.run_id }}-${{ github.run_attempt }}
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: ${{ inputs.artifact }}
          path: reports/runs/
          overwrite: true
          retention-days: 90
