# Gives each part of the nightly, or each shard of one, a machine of its own, and installs what that part needs.
# Containers need --privileged for a network namespace per instance, and --init to reap orphaned processes.
# Each sudo names the variables that it keeps, because Ubuntu's newer sudo ignores a bare --preserve-env.
name: shards
on:
  workflow_call:
    inputs:
      in-debian: {type: string, required: true, description: A JSON list of the parts that run in a container}
      on-the-runner: {type: string, required: true, description: The same for those that need Docker}
      rounds: {type: string, required: true, description: Rounds of each default experiment}
permissions:
  contents: read
env:
  ROUNDS: ${{ inputs.rounds }}
  GATE_ZITADEL: release # every job of a night needs the same, also the page in nightly.yml
jobs:
  debian:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(inputs.in-debian) }}
    container:
      image: debian:12
      options: --init --privileged
    steps:
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends bzip2 ca-certificates curl git make openssh-client procps python3-venv
      - uses: actions/checkout@v6
      - run: git config --global --add safe.directory '*'
      - uses: mamba-org/setup-micromamba@v3 # it downloads Helm
        if: startsWith(matrix.part, 'test')
      - uses: mamba-org/setup-micromamba@v3
        if: matrix.part == 'track-record'
        with:
          micromamba-root-path: /opt/micromamba
          environment-name: mongodb
          create-args: -c conda-forge mongodb
          init-shell: none
      # Only mongod: the environment's other programs would hide Debian's.
      - run: ln -s /opt/micromamba/envs/mongodb/bin/mongod /usr/local/bin/mongod
        if: matrix.part == 'track-record'
      - run: .ci/nightly.sh install packages
      - run: .ci/nightly.sh part ${{ matrix.part }}
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: part ${{ matrix.part }}
          path: |
            reports/nights/parts
            !reports/nights/parts/night.json
          overwrite: true
          retention-days: 2
      - uses: actions/upload-artifact@v7
        if: always() && (matrix.part == 'defects' || (failure() && matrix.part == 'track-record'))
        with:
          name: ${{ matrix.part }}
          path: ${{ matrix.part == 'defects' && 'reports/defects' || '.tox/track-record/tmp/trials' }}
          overwrite: true
          retention-days: 14
  runner:
    runs-on: ubuntu-24.04 # it has Docker, so kind uses its stock node image
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(inputs.on-the-runner) }}
    steps:
      - uses: actions/checkout@v6
      - run: .ci/free-disk.sh
      # A runner has Docker, so `make packages-kind` would leave out podman.
      - run: |
          sudo ln -s /usr/libexec/docker/cli-plugins/docker-compose /usr/local/bin/docker-compose
          sudo apt-get update -qq && sudo apt-get install -y -qq podman netavark aardvark-dns mmdebstrap debian-archive-keyring
        if: matrix.part == 'test-hosts'
      - uses: mamba-org/setup-micromamba@v3
        if: matrix.part == 'test-hosts' || matrix.part == 'your-platform'
      - run: sudo ln -s "$(command -v micromamba)" /usr/local/bin/micromamba # sudo has its own PATH
        if: matrix.part == 'test-hosts' || matrix.part == 'your-platform'
      - run: .ci/nightly.sh install
      - run: sudo --preserve-env=CI,ROUNDS,GATE_ZITADEL .ci/nightly.sh part ${{ matrix.part }}
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: part ${{ matrix.part }}
          path: |
            reports/nights/parts
            !reports/nights/parts/night.json
          overwrite: true
          retention-days: 2
