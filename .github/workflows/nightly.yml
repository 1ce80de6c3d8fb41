# Every night: kill every leader twenty times on the local target, run on a kind cluster, and keep the reports.
name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      rounds:
        description: Rounds of each experiment
        default: "20"
permissions:
  contents: read
concurrency: nightly
jobs:
  chaos:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        product: [openbao, vault]
    container:
      image: debian:12
      options: --privileged # a network namespace per instance
    steps:
      - name: What a fresh machine lacks
        run: apt-get update -qq && apt-get install -y -qq --no-install-recommends bzip2 ca-certificates git make openssh-client procps python3-venv
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - if: matrix.product == 'openbao'
        run: make test test-long
      - if: matrix.product == 'vault'
        uses: mamba-org/setup-micromamba@v2
      - if: matrix.product == 'vault'
        run: .ci/install-vault.sh /opt/vault && ln -s /opt/vault/bin/vault /usr/local/bin/vault
      - uses: actions/cache/restore@v4
        with:
          path: reports/trend.jsonl
          key: trend-${{ matrix.product }}-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: trend-${{ matrix.product }}-
      - name: Run, and compare with the last signed run (docs/guides/sign-off.md)
        env:
          ROUNDS: ${{ inputs.rounds || '20' }}
          SIGNED: ${{ matrix.product == 'vault' && 'reports/signed-vault' || 'reports/signed' }}
        run: |
          options="--strict --set vault.product=${{ matrix.product }} --history reports/trend.jsonl"
          if [ -d "$SIGNED" ]; then
            options="$options --baseline $SIGNED"
          else
            echo "::warning::$SIGNED does not exist, so this run is not compared with a signed one"
          fi
          make chaos ROUNDS="$ROUNDS" OPTIONS="$options"
      - run: .venv/bin/tox run -q -e false-alarms
        if: ${{ !cancelled() }}
      - uses: actions/cache/save@v4
        if: always()
        with:
          path: reports/trend.jsonl
          key: trend-${{ matrix.product }}-${{ github.run_id }}-${{ github.run_attempt }}
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: ${{ matrix.product == 'vault' && 'report-with-vault' || 'report' }}
          path: reports/runs/
          retention-days: 90
  track-record:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      image: debian:12
      options: --privileged
    steps:
      - name: What a fresh machine lacks
        run: apt-get update -qq && apt-get install -y -qq --no-install-recommends ca-certificates git make procps python3-venv
      - uses: actions/checkout@v4
      - run: make track-record OPTIONS=--basetemp=/tmp/track-record
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: track-record
          path: /tmp/track-record/
  defects:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: debian:12
      options: --privileged
    steps:
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends ca-certificates git make procps python3-venv
      - uses: actions/checkout@v4
      - run: make defects
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: defects
          path: reports/defects/
          retention-days: 90
  ordinary-user:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    container:
      image: debian:12
      options: --privileged
    steps:
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends ca-certificates git make procps python3-venv
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory '*' && .ci/ordinary-user.sh
  cluster:
    runs-on: ubuntu-latest # it has Docker, so kind uses its stock node image
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
      - run: sudo --preserve-env make kind
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: report-of-the-cluster
          path: reports/runs/
          retention-days: 90
  whole-cluster:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: sudo --preserve-env make test-kind
  your-platform:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2
      - run: .ci/install-vault.sh "$RUNNER_TEMP/vault" && sudo ln -sf "$RUNNER_TEMP/vault/bin/vault" /usr/local/bin/vault
      - name: Pull the pinned vault-helm chart
        run: |
          pinned() { yq ".releases[] | select(.name == \"vault\") | .$1" platform/upstream/releases.yaml; }
          helm pull vault --untar --untardir "$RUNNER_TEMP/charts" --repo "$(pinned repository)" --version "$(pinned version)"
      - run: sudo --preserve-env CHAOSBLINK_CHARTS="$RUNNER_TEMP/charts" make test-your-platform
      - name: The platform's own chart with HashiCorp Vault
        if: ${{ !cancelled() }}
        run: sudo --preserve-env .venv/bin/tox run -q -e chaos -- --target kind --set vault.product=vault --rounds 2 vault-leader-kill
