#!/usr/bin/env bash
# previous.sh [COMMIT | DEB]: builds the Debian package of an earlier commit, unless bin/previous has
# it, and prints its path. Without an argument it takes the last tag before this commit; without a
# tag, the last commit before this one that changed code.
set -euo pipefail
cd "$(dirname "$0")/../.."
if [ -f "${1:-}" ]; then
    realpath "$1"
    exit
fi
commit=${1:-$(git describe --tags --match 'v*' --abbrev=0 HEAD~ 2>/dev/null || git log -1 --format=%H HEAD~ -- '*.go')}
commit=$(git rev-parse --verify "$commit^{commit}")
folder=$PWD/bin/previous/$commit
arch=$(dpkg --print-architecture)
if ! [ -e "$folder" ]; then
    source=$(mktemp -d)
    trap 'rm -rf "$source"' EXIT
    git clone -q . "$source" >&2
    git -C "$source" checkout -q -B previous "$commit"
    "$source"/packaging/build.sh "linux/$(go env GOARCH)" >&2
    mkdir -p "$folder.new"
    mv "$source"/bin/package/*_"$arch".deb "$folder.new/"
    mv "$folder.new" "$folder"
fi
echo "$folder"/*.deb
