# Publishes the suite's image for amd64 and arm64, as REGISTRY/OWNER/REPOSITORY/suite.
# It runs only if the repository variable IMAGE_REGISTRY is set to the host of GitHub's container registry.
name: image
on:
  push:
    branches: [main]
    tags: ["v*"]
  workflow_dispatch:
permissions:
  contents: read
  packages: write
concurrency: image-${{ github.ref }}
env:
  REGISTRY: ${{ vars.IMAGE_REGISTRY }}
  REPOSITORY: ${{ vars.IMAGE_REGISTRY }}/${{ github.repository }}/suite
jobs:
  build:
    if: vars.IMAGE_REGISTRY != ''
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - name: Log in to the registry
        run: docker login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
        env:
          TOKEN: ${{ github.token }}
      - run: .ci/publish-image.sh build "$REPOSITORY"
  join:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v6
      - name: Log in to the registry
        run: docker login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
        env:
          TOKEN: ${{ github.token }}
      - run: .ci/publish-image.sh join "$REPOSITORY" "$NAME"
        env:
          NAME: ${{ github.ref_type == 'tag' && github.ref_name || github.ref_name == 'main' && 'latest' || 'preview' }}
