# Every night: each leader is killed twenty times, the staged experiments run, each store is hunted, and so on.
# On Sundays, every experiment also runs on both targets. No job waits for another, so a failure skips nothing.
# Containers need --privileged for a network namespace per instance, and --init to reap orphaned processes.
# Each sudo names the variables that it keeps, because Ubuntu's newer sudo ignores a bare --preserve-env.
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
        description: Also run every experiment on both targets
        type: boolean
        default: false
permissions:
  contents: read
concurrency: nightly
jobs:
  openbao:
    uses: ./.github/workflows/shards.yml
    with:
      report: openbao
      shards: "[1, 2, 3]"
      rounds: ${{ inputs.rounds || '20' }}
      artifact: report
  vault:
    uses: ./.github/workflows/shards.yml
    with:
      report: vault
      shards: "[1, 2, 3]"
      rounds: ${{ inputs.rounds || '20' }}
      artifact: report-with-vault
  staged:
    uses: ./.github/workflows/shards.yml
    with:
      report: staged
      shards: "[1, 2, 3]"
      artifact: report-of-staged-experiments
  all-local:
    if: inputs.everything || github.event.schedule == '17 2 * * 0'
    uses: ./.github/workflows/shards.yml
    with:
      report: all-local
      shards: "[1, 2, 3, 4, 5, 6, 7, 8]"
      artifact: report-of-all-local-experiments
  all-kind:
    if: inputs.everything || github.event.schedule == '17 2 * * 0'
    uses: ./.github/workflows/shards.yml
    with:
      report: all-kind
      shards: "[1, 2, 3, 4, 5, 6, 7, 8, 9, 10]"
      artifact: report-of-all-cluster-experiments
  hunt:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        store: [postgresql, redis, vault]
    container:
      image: debian:12
      options: --init --privileged
    steps:
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends ca-certificates git make procps python3-venv
      - uses: actions/checkout@v4
      - run: .ci/nightly.sh install packages
      - run: .ci/nightly.sh hunt ${{ matrix.store }}
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: hunt-${{ matrix.store }}
          path: reports/
          retention-days: 90
  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    strategy:
      fail-fast: false
      matrix:
        target: [test, test-long]
    env:
      CHAOSBLINK_NO_SKIPS: tests/clients,tests/injection,tests/platform,tests/report,tests/chart/test_alerts.py,tests/chart/test_helm.py
    container:
      image: debian:12
      options: --init --privileged
    steps:
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends bzip2 ca-certificates git make openssh-client procps python3-venv
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2 # it downloads Helm
      - run: make ${{ matrix.target }}
      - run: .ci/newer-debian.sh
        if: ${{ !cancelled() && matrix.target == 'test' }}
      - run: .ci/installed-wheel.sh
        if: ${{ !cancelled() && matrix.target == 'test' }}
  newest-libraries: # without the lock, as `pipx install` gets them
    if: inputs.everything || github.event.schedule == '17 2 * * 0'
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    env:
      CHAOSBLINK_CONSTRAINTS: /dev/null
    container:
      image: debian:12
      options: --init --privileged
    steps:
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends ca-certificates git make procps python3-venv
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: make test
  chaos-container:
    if: inputs.everything || github.event.schedule == '17 2 * * 0'
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v4
      - run: make chaos-container ROUNDS=1 OPTIONS="--set vault.product=vault"
      - run: test -z "$(find reports ! -user "$USER")"
  hosts:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    env:
      CHAOSBLINK_NO_SKIPS: tests/hosts
    steps:
      - uses: actions/checkout@v4
      - run: sudo ln -s /usr/libexec/docker/cli-plugins/docker-compose /usr/local/bin/docker-compose
      # A runner has Docker, so `make packages-kind` would leave out podman.
      - run: sudo apt-get update -qq && sudo apt-get install -y -qq podman netavark aardvark-dns mmdebstrap debian-archive-keyring
      - uses: mamba-org/setup-micromamba@v2
      - run: sudo ln -s "$(command -v micromamba)" /usr/local/bin/micromamba # sudo has its own PATH
      - run: sudo --preserve-env=CI,CHAOSBLINK_NO_SKIPS make test-hosts
  track-record:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      CHAOSBLINK_NO_SKIPS: track_record
    container:
      image: debian:12
      options: --init --privileged
    steps:
      - name: What a fresh machine lacks
        run: apt-get update -qq && apt-get install -y -qq --no-install-recommends ca-certificates git make procps python3-venv
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-root-path: /opt/micromamba
          environment-name: mongodb
          create-args: -c conda-forge mongodb
          init-shell: none
      # Only mongod: the environment's other programs would hide Debian's.
      - run: ln -s /opt/micromamba/envs/mongodb/bin/mongod /usr/local/bin/mongod
      - run: scripts/install-packages.sh patroni python3-etcd etcd-server
      - run: make track-record OPTIONS=--basetemp=/tmp/track-record
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: track-record
          path: /tmp/track-record/
  defects:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      image: debian:12
      options: --init --privileged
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
  zitadel:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: debian:12
      options: --init --privileged
    steps:
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends ca-certificates curl git make procps python3-venv
      - uses: actions/checkout@v4
      - run: .ci/install-zitadel.sh /opt/zitadel
      - run: make chaos ZITADEL=/opt/zitadel/zitadel OPTIONS="--set vault.product=vault"
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: report-with-zitadel
          path: reports/runs/
          retention-days: 90
  ordinary-user:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    container:
      image: debian:12
      options: --init --privileged
    steps:
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends ca-certificates git make procps python3-venv
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory '*' && .ci/ordinary-user.sh
  cluster:
    runs-on: ubuntu-24.04 # it has Docker, so kind uses its stock node image
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v4
      - run: .ci/free-disk.sh
      - run: sudo --preserve-env=CI KIND_VALUES="--set vault.product=vault" make kind
      - name: Once more, with OpenBao and the cache that the first run left
        if: ${{ !cancelled() }}
        run: sudo --preserve-env=CI KIND_VALUES="--set vault.product=openbao" make kind
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: report-of-the-cluster
          path: reports/runs/
          retention-days: 90
  whole-cluster:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: .ci/free-disk.sh
      - run: sudo --preserve-env=CI .ci/nightly.sh cluster
  bitnami:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        values: [owner, safest]
    steps:
      - uses: actions/checkout@v4
      - run: sudo --preserve-env=CI make bitnami VALUES=${{ matrix.values }}
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: report-of-bitnami-${{ matrix.values }}
          path: reports/runs/
          retention-days: 90
  your-platform:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    env:
      CHAOSBLINK_CNPG_MANIFEST: https://github.com/cloudnative-pg/cloudnative-pg/releases/download/v1.30.0/cnpg-1.30.0.yaml
    steps:
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2
      - run: .ci/free-disk.sh
      - run: .ci/nightly.sh charts "$RUNNER_TEMP/charts"
      - run: sudo ln -s "$(command -v micromamba)" /usr/local/bin/micromamba # sudo has its own PATH
      - name: Every product must be there, so a skipped test fails
        run: >-
          sudo --preserve-env=CI,CHAOSBLINK_CNPG_MANIFEST
          CHAOSBLINK_CHARTS="$RUNNER_TEMP/charts" CHAOSBLINK_NO_SKIPS=tests/platforms/described make test-your-platform
