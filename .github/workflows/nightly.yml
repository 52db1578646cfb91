name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      suites: ${{ steps.list.outputs.suites }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - id: list
        run: echo "suites=$(.ci/nightly --list | jq -Rnc '[inputs]')" >>"$GITHUB_OUTPUT"

  suite:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        suite: ${{ fromJSON(needs.list.outputs.suites) }}
    runs-on: ubuntu-24.04
    container: # as in ci.yml
      image: golang:1.27-bookworm
      options: --init --privileged
      env:
        GOCACHE: /root/.cache/go-build
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      - uses: actions/cache/restore@v5
        with:
          path: |
            /go/pkg/mod
            /root/.cache/go-build
          key: go-${{ hashFiles('go.sum', 'Makefile') }}-${{ github.sha }}
          restore-keys: go-${{ hashFiles('go.sum', 'Makefile') }}-
      - run: .ci/prepare
      - name: Download HashiCorp Consul
        if: matrix.suite == 'mixed' || matrix.suite == 'procedures'
        run: |
          curl -fsSL -o /tmp/consul.zip https://releases.hashicorp.com/consul/1.16.4/consul_1.16.4_linux_amd64.zip
          python3 -m zipfile -e /tmp/consul.zip bin/hashicorp
          chmod +x bin/hashicorp/consul
      - name: Install Node.js
        if: matrix.suite == 'browser'
        uses: actions/setup-node@v6
        with:
          node-version: 26
      - name: Install micromamba
        if: matrix.suite == 'integrations'
        uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: make nightly SUITES=${{ matrix.suite }} CONSUL=bin/hashicorp/consul
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: ${{ matrix.suite }}
          path: |
            bin/nightly
            _artifacts
            **/testdata/fuzz

  # The tests of the suite "emulated", on the real systems.
  native:
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-26, macos-26-intel, windows-2025, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    defaults:
      run:
        shell: bash
    env:
      CGO_ENABLED: "0"
      GOFLAGS: -trimpath -tags=disable_pgv
    steps:
      - run: git config --global core.autocrlf false # embedded files must be the same as in a release
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version-file: go.mod
      - run: go build -o bin/ ./cmd/consul
      - run: go test -vet=off -count=1 -v ./cmd/consul/e2e/platforms -args -binary "$GITHUB_WORKSPACE/bin/consul$(go env GOEXE)"
