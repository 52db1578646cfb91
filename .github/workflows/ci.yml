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
      image: golang:1.27-bookworm
      options: --init --privileged
      env:
        GOCACHE: /root/.cache/go-build
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      # Tests are not cached, because .ci/run passes -count=1. A release is built without a cache.
      - uses: actions/cache@v5
        with:
          path: |
            /go/pkg/mod
            /root/.cache/go-build
          key: go-${{ hashFiles('go.sum', 'Makefile') }}-${{ github.sha }}
          restore-keys: go-${{ hashFiles('go.sum', 'Makefile') }}-
      - run: .ci/run
      - name: Drop the build results that this run did not use # Go updates an entry's time at most once an hour
        run: find "$GOCACHE" -type f -mmin +180 -delete

  # Two machines build the release, without permission to publish or sign.
  build:
    if: startsWith(github.ref, 'refs/tags/v')
    strategy:
      matrix:
        include:
          - { name: release, files: bin/release }
          - { name: rebuilt, files: bin/release/SHA256SUMS }
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version-file: go.mod
          cache: false
      - run: make release VERSION="$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.name }}
          path: ${{ matrix.files }}
          compression-level: 0
          if-no-files-found: error

  release:
    needs: [check, build]
    runs-on: ubuntu-24.04 # includes skopeo and jq
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
      id-token: write # cosign signs with the workflow's identity, so there is no key to keep
    defaults:
      run:
        shell: bash # sets pipefail
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          path: bin
      - name: Compare the two builds
        working-directory: bin/release
        run: |
          diff SHA256SUMS ../rebuilt/SHA256SUMS
          sha256sum --check --quiet SHA256SUMS
      - uses: sigstore/cosign-installer@v4.1.2
      - name: Sign the checksums
        run: for sums in bin/release/*SHA256SUMS; do cosign sign-blob --yes --bundle "$sums.sigstore.json" "$sums"; done
      - uses: docker/login-action@v4
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - name: Push and sign the images
        run: |
          repository=ghcr.io/${GITHUB_REPOSITORY,,}
          highest=$(git tag --list 'v*' --sort=version:refname | sed '/-/d' | tail -n 1)
          for variant in '' minimal; do
            archives=(bin/release/*."${variant:+$variant-}image.tar") suffix=${variant:+-$variant}
            pushed=$(packaging/push.sh "$repository:${GITHUB_REF_NAME#v}$suffix" "${archives[@]}")
            cosign sign --yes "$pushed"
            if [ "$GITHUB_REF_NAME" = "$highest" ]; then packaging/push.sh "$repository:latest$suffix" "${archives[@]}"; fi
          done
      - name: Create a draft release
        run: |
          case $GITHUB_REF_NAME in *-*) prerelease=true ;; *) prerelease=false ;; esac
          gh release create "$GITHUB_REF_NAME" --draft --prerelease="$prerelease" --verify-tag --title "$GITHUB_REF_NAME" \
            --notes-file bin/release/NOTES.md bin/release/*
        env:
          GH_TOKEN: ${{ github.token }}
