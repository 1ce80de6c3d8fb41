# Every pull request and every push to main: the two parts of .ci/run, side by side.
name: ci
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
jobs:
  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: debian:12
      options: --init --privileged
    steps:
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends bzip2 ca-certificates git make procps python3-venv
      - uses: actions/checkout@v6
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3 # it downloads Helm and the other Pythons
      - run: .ci/run tests
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: reports-of-the-tests
          path: reports/runs/
          retention-days: 14
  cluster:
    runs-on: ubuntu-24.04 # it has Docker, so kind uses its stock node image
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
      - run: .ci/free-disk.sh
      - uses: actions/cache@v5
        with:
          path: ${{ runner.temp }}/images.tar
          key: images-${{ hashFiles('platform/images/**', 'platform/kind/versions.env', 'constraints.txt') }}
      - run: sudo --preserve-env=CI CHAOSBLINK_IMAGE_ARCHIVE="$RUNNER_TEMP/images.tar" .ci/run cluster
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: reports-of-the-cluster
          path: |
            reports/runs/
            reports/errors/
          retention-days: 14
