# Install the package, the zip and the source, and follow the page "Run the Agent" with each. image.sh does so with the images.

installed() {
    chroot "$root" consul "${page_agent[@]}" >"$work/log" 2>&1 &
    pid=$!
}

fresh
apt install /new.deb
with_address installed
page inside
step "package: ran the page"

fresh
zip=$(basename "${deb%/*}"/consul_*_linux_"$(go env GOARCH)".zip)
sums=${zip%_linux_*}_SHA256SUMS
cp "${deb%/*}/$zip" "${deb%/*}/$sums" "$root"
is "$zip: OK" sha256sum -c --ignore-missing "$sums"
is $'consul\nLICENSE.txt' unzip -Z1 "$zip"
inside unzip -q "$zip" consul -d /usr/local/bin
with_address installed
page inside
step "zip: ran the page"

# There is no network, so Go and its caches come from this machine.
fresh
git clone -q --bare . "$root/srv/consul.git"
for directory in GOROOT:/usr/local/go GOMODCACHE:/root/go/pkg/mod GOCACHE:/root/.cache/go-build; do
    mount --mkdir --bind "$(go env "${directory%:*}")" "$root${directory#*:}"
done
inside env -i HOME=/root PATH=/usr/local/go/bin:/usr/bin GOTOOLCHAIN=local sh -ec '
    git clone file:///srv/consul.git consul
    make -C consul build
    install consul/bin/consul /usr/local/bin/' >"$work/log" 2>&1 || fail "cannot install from source"
inside consul version | contains "^Revision $(git rev-parse --short=8 HEAD)$" || fail "consul version does not report the commit"
with_address installed
page inside
step "source: ran the page"
