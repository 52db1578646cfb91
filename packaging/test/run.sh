#!/usr/bin/env bash
# run.sh [DEB]: installs the package in a fresh Debian and uses it, one file of this folder after
# another. Without DEB it takes the one in bin/package. It needs root and the programs that
# `make package-test` installs. Processes and network are separate from those of this machine.
#
# CASES chooses files, such as "upgrade systemd". PREVIOUS is the earlier version that is upgraded:
# a tag, a commit or a .deb (previous.sh). MIRROR is the Debian mirror.
set -euo pipefail
cd "$(dirname "$0")/../.."
here=packaging/test
deb=$(realpath "${1:-$(echo bin/package/actor-consul_*_"$(dpkg --print-architecture)".deb)}")
cases=${CASES:-install page upgrade replace rpm image systemd proxy shells}
base=$PWD/bin/debian
# shellcheck source=packaging/test/kit.sh
. $here/kit.sh
start=${EPOCHREALTIME//[.,]/}
if [ -z "${SEPARATE:-}" ]; then # what needs the network comes first
    include=systemd-sysv,dbus,sudo,iproute2,iputils-ping,man-db,bash-completion,zsh,fish,unzip,git,make
    if ! grep -qsx $include "$base/complete"; then
        rm -rf "$base"
        debootstrap --variant=minbase --include=$include bookworm "$base" "${MIRROR:-http://deb.debian.org/debian}"
        echo $include >"$base/complete"
        step "made a Debian"
    fi
    if [[ " $cases " = *" image "* && ! -x bin/registry/usr/bin/docker-registry ]]; then # installing it would start a service
        mkdir -p bin/registry
        (cd bin/registry && apt-get download -qq docker-registry && dpkg-deb --extract docker-registry_*.deb .)
    fi
    if [[ " $cases " = *" upgrade "* ]]; then
        PREVIOUS=$($here/previous.sh "${PREVIOUS:-}")
        export PREVIOUS
        step "have the earlier package"
    fi
    SEPARATE=yes exec unshare --net --mount --pid --fork --kill-child --mount-proc "$0" "$deb"
fi

work=$(mktemp -d /var/tmp/package-test.XXXXXX)
root=$work/root
trap 'unmount; rm -rf --one-file-system "$work"' EXIT
ip link set lo up
dpkg-deb -R "$deb" "$work/actor-consul"
for case in $cases; do
    start=${EPOCHREALTIME//[.,]/}
    # shellcheck disable=SC1090 # the files of this folder
    . "$here/$case.sh"
done
