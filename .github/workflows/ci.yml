name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-24.04
    # .ci/run installs Debian's packages. --init reaps the processes that tests kill. The tests create network namespaces, TUN
    # devices and mounts, which an unprivileged container may not do.
    container:
      image: golang:1.26-bookworm
      options: --init --privileged
      env:
        GOCACHE: /root/.cache/go-build
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      # Tests are not cached, because .ci/run passes -count=1. A release is built without a cache.
      - uses: actions/cache@v4
        with:
          path: |
            /go/pkg/mod
            /root/.cache/go-build
          key: go-${{ hashFiles('go.sum', 'Makefile') }}-${{ github.sha }}
          restore-keys: go-${{ hashFiles('go.sum', 'Makefile') }}-
      - run: .ci/run
      - name: Drop the build results that this run did not use # Go updates an entry's time at most once an hour
        run: find "$GOCACHE" -type f -mmin +180 -delete

  release:
    if: startsWith(github.ref, 'refs/tags/v')
    needs: check
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
          cache: false
      - run: make release VERSION="$GITHUB_REF_NAME"
      - name: Create a draft release
        run: |
          case $GITHUB_REF_NAME in *-*) prerelease=true ;; *) prerelease=false ;; esac
          gh release create "$GITHUB_REF_NAME" --draft --prerelease="$prerelease" --verify-tag --title "$GITHUB_REF_NAME" \
            --notes-file bin/release/NOTES.md bin/release/*
        env:
          GH_TOKEN: ${{ github.token }}
