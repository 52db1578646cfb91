#!/usr/bin/env bash
# unpack.sh ARCH DIRECTORY: creates the default image's file system, without the consul binary, from the Debian packages in
# packages.lock. It runs nothing from them, so it needs neither root nor an emulator. DEBS is the download cache, and MIRROR
# the Debian mirror.
set -euo pipefail
lock=$(dirname "$0")/packages.lock root=$2
case $1 in arm) arch=armhf ;; 386) arch=i386 ;; *) arch=$1 ;; esac

fail() {
    echo "cannot build the image: $*" >&2
    exit 1
}

grep -q "^$arch " "$lock" || fail "packages.lock has no packages for $arch; add it to packaging/base/update.sh, and run that"
snapshot=$(sed -n 's/^snapshot //p' "$lock")
sources=()
mkdir -p "$DEBS" "$root/var/lib/dpkg/status.d"
while read -r _ sum archive path; do
    deb=$DEBS/$sum.deb
    intact() { sha256sum --check --status <<<"$sum  $deb" 2>/dev/null; }
    # Mirrors delete superseded versions. The snapshot archive keeps them, but is slow.
    for server in "${MIRROR:-http://deb.debian.org/debian}${archive#debian}" "https://snapshot.debian.org/archive/$archive/$snapshot"; do
        intact || curl -fsSL --retry 3 -o "$deb" "$server/$path" || true
    done
    intact || fail "no server has $path with the pinned checksum; set MIRROR, or run packaging/base/update.sh and commit the result"
    dpkg-deb --extract "$deb" "$root"
    dpkg-deb --field "$deb" >"$root/var/lib/dpkg/status.d/$(dpkg-deb --field "$deb" Package)" # for vulnerability scanners
    # shellcheck disable=SC2016 # dpkg-deb expands these
    sources+=("$(dpkg-deb --show --showformat '${source:Package}/${source:Version}' "$deb")")
done < <(grep "^$arch " "$lock")
cd "$root"

# What the packages' installation scripts would do. BusyBox's manual page lists its commands.
gunzip -c usr/share/man/man1/busybox.1.gz | sed -n '/^Currently available applets/,/^\.Ve/s/^\\&//p' | tr -d '\\,' | xargs -n 1 |
    while read -r command; do [ -e "usr/bin/$command" ] || ln -s busybox "usr/bin/$command"; done
[ -L usr/bin/sh ] || fail "BusyBox's manual page does not list sh; adapt packaging/base/unpack.sh to its format"
for command in ip{,6}tables{,-save,-restore}; do ln -s xtables-nft-multi "usr/sbin/$command"; done
ln -s ../bin/busybox usr/sbin/ip
rm -rf var/run && ln -s ../run var/run
awk 1 usr/share/ca-certificates/mozilla/*.crt >etc/ssl/certs/ca-certificates.crt
echo 'hosts: files dns' >etc/nsswitch.conf
cat >etc/passwd <<END
root:x:0:0:root:/root:/bin/sh
consul:x:100:1000::/consul:/bin/false
nobody:x:65534:65534:nobody:/:/bin/false
END
printf '%s\n' root:x:0: consul:x:1000: nogroup:x:65534: >etc/group

# Several licences require directions to the source code.
{
    echo "This image has files from unmodified Debian packages. Their licences are in /usr/share/doc/*/copyright. Their source code is at:"
    printf 'https://snapshot.debian.org/package/%s/\n' "${sources[@]}" | sort -u
} >usr/share/doc/SOURCES

rm -rf usr/share/{bash-completion,info,lintian,locale,man,zsh} usr/lib/*/gconv
find usr/share/doc -type f ! -name copyright ! -name SOURCES -delete
