#!/usr/bin/env bash
# build.sh [OS/ARCH…]: builds the packages of this commit in bin/package: archives for all
# platforms, and for Linux also .deb, .rpm and two container images. The same commit and Go version
# always give the same files. release.sh sets RELEASE to the version, and the files go to bin/release.
set -euo pipefail
cd "$(dirname "$0")/.."
[ -z "$(git status --porcelain)" ] || echo "The packages are those of the last commit, without your changes since." >&2

for program in curl dpkg-deb zip; do
    command -v $program >/dev/null || { echo "cannot build the packages: $program is missing; install curl, dpkg and zip" >&2 && exit 1; }
done

NFPM=github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.49.1
MAN=github.com/cpuguy83/go-md2man/v2@v2.0.7
SBOM=github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@v1.10.0

platforms=("$@")
[ $# -gt 0 ] || platforms=(linux/amd64 linux/arm64 linux/arm linux/386 darwin/amd64 darwin/arm64 freebsd/amd64 windows/amd64)

SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
DATE=$(date -u -d "@$SOURCE_DATE_EPOCH" +%Y-%m-%dT%H:%M:%SZ)
tag=${RELEASE:+v$RELEASE}
if [ -n "$tag" ] || tag=$(git describe --tags --match 'v*' --exact-match 2>/dev/null); then
    VERSION=${tag#v}
    VERSION=${VERSION/-/\~} # package managers sort 1.0.0~rc.1 before 1.0.0
else # a build before the next version: packages sort it before that one
    next=$(sed -n 's/^\tnext = "\(.*\)"$/\1/p' cmd/consul/version/version.go)
    VERSION=$next~dev$(date -u -d "@$SOURCE_DATE_EPOCH" +%Y%m%d%H%M).$(git rev-parse --short=8 HEAD)
fi
OUT=$PWD/bin/package
[ -z "${RELEASE:-}" ] || OUT=$PWD/bin/release
LICENSE=MPL-2.0
export SOURCE_DATE_EPOCH DATE VERSION DEBS=$PWD/bin/debs CGO_ENABLED=0 LC_ALL=C TZ=UTC
# The builder's settings must not reach the files. Without debug information, the Makefile's compiled packages are reused.
unset GZIP TAR_OPTIONS ZIP ZIPOPT
export GOFLAGS='-mod=readonly -gcflags=all=-dwarf=false' GOWORK=off GOAMD64=v1 GOARM64=v8.0 GO386=sse2
umask 022
rm -rf "$OUT"
mkdir -p "$OUT/share"
# The Go tool writes the commit into the program. It does not find it in a linked work tree.
source=$(mktemp -d)
trap 'rm -rf "$source"' EXIT
git clone -q . "$source"
cd "$source"
# The Go tool takes the binary's version from the tag. This tag exists only in the temporary clone.
[ -z "$tag" ] || git tag -f "$tag" >/dev/null

# The page for man: what docs/reference/commands.md says, and the help of each command.
go build -tags disable_pgv -trimpath -o "$OUT/native" ./cmd/consul
{
    printf '%% "CONSUL" "1" "%s" "actor-consul %s" "User Commands"\n' "${DATE%T*}" "${VERSION%%~*}"
    printf '\n# NAME\n\nconsul - service discovery, health checks, keys, sessions and DNS\n\n'
    printf '# SYNOPSIS\n\n**consul** *COMMAND* [*OPTIONS*] [*ARGUMENTS*]\n\n'
    sed '/^| Command | Use |$/,$d' docs/reference/commands.md
    sed -nE 's/^\| `(.*)` \| .*/\1/p' docs/reference/commands.md | while read -r command; do
        # shellcheck disable=SC2086 # the name of a command may have several words
        printf '\n## consul %s\n\n```\n%s\n```\n' "$command" "$("$OUT/native" $command -h 2>&1)"
    done
} >"$OUT/share/consul.md"
rm "$OUT/native"
go run "$MAN" -in "$OUT/share/consul.md" -out "$OUT/share/consul.1"
gzip -9nk "$OUT/share/consul.1"

zips=consul_${VERSION//\~/-}
for platform in "${platforms[@]}"; do
    os=${platform%/*} arch=${platform#*/}
    name=actor-consul_${VERSION}_${os}_${arch}
    folder=$OUT/$name
    mkdir "$folder"
    BIN=$folder/consul
    [ "$os" = windows ] && BIN+=.exe
    GOOS=$os GOARCH=$arch GOARM=7 go build -tags disable_pgv -trimpath -buildvcs=true -ldflags '-s -w' -o "$BIN" ./cmd/consul
    cp LICENSE README.md CHANGELOG.md packaging/consul.hcl "$OUT/share/consul.1" "$folder"
    mkdir -p "$folder/docs/reference" && cp docs/reference/advisories.md "$_"
    case $os in
    linux) cp packaging/consul.service packaging/consul-proxy.service "$folder" ;;
    windows) sed -i 's|systemctl reload consul|consul reload|; s|/opt/consul|C:/ProgramData/consul|' "$folder/consul.hcl" ;;
    *) sed -i 's|systemctl reload consul|consul reload|; s|/opt/consul|/var/lib/consul|' "$folder/consul.hcl" ;;
    esac
    chmod -R u=rwX,go=rX "$folder"
    tar --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner -C "$OUT" -cf - "$name" | gzip -9n >"$OUT/$name.tar.gz"
    # HashiCorp's layout, which installers expect.
    mv "$folder/LICENSE" "$folder/LICENSE.txt"
    touch -d "@$SOURCE_DATE_EPOCH" "$BIN" "$folder/LICENSE.txt"
    zip -qjX "$OUT/${zips}_${os}_$arch.zip" "$BIN" "$folder/LICENSE.txt"
    if [ "$os" = linux ]; then
        ARCH=$arch
        [ "$arch" = arm ] && ARCH=arm7
        sed -e "s|\${ARCH}|$ARCH|; s|\${VERSION}|$VERSION|; s|\${BIN}|$BIN|; s|\${OUT}|$OUT|; s|\${LICENSE}|$LICENSE|" packaging/nfpm.yaml >"$OUT/share/nfpm.yaml"
        for packager in deb rpm; do
            go run "$NFPM" package --config "$OUT/share/nfpm.yaml" --packager $packager --target "$OUT/"
        done
        packaging/image.sh default "$BIN" "$arch" "$OUT/$name.image.tar"
        packaging/image.sh minimal "$BIN" "$arch" "$OUT/$name.minimal-image.tar"
    fi
    echo "built $name"
    rm -rf "$folder"
done
# It has the checksum of the program that makes it, hence -trimpath.
go run -trimpath "$SBOM" mod -json -std -licenses -noserial . | sed "s/\"timestamp\": \".*\"/\"timestamp\": \"$DATE\"/" >"$OUT/actor-consul_$VERSION.sbom.json"
rm -rf "$OUT/share"
[ -z "${RELEASE:-}" ] || packaging/notes.sh "$RELEASE" >"$OUT/NOTES.md"
if [ -n "${RELEASE:-}" ]; then # download hosts rename files with a tilde, which would break SHA256SUMS
    for file in "$OUT"/*~*; do
        name=${file##*/}
        [ ! -e "$file" ] || mv "$file" "$OUT/${name//\~/-}"
    done
fi
(cd "$OUT" && sha256sum -- *.zip >"${zips}_SHA256SUMS" && sha256sum -- * >SHA256SUMS)
ls -l "$OUT"
