# What the tests of this folder share. $root is the Debian that they use, $deb the package.

step() { # step WHAT: reports it with the time since the step before
    local now=${EPOCHREALTIME//[.,]/}
    printf '%3d.%d s  %s\n' $(((now - start) / 1000000)) $(((now - start) / 100000 % 10)) "$*"
    start=${EPOCHREALTIME//[.,]/}
}
fail() {
    echo "FAILED: $*" >&2
    cat "$work/log" >&2
    exit 1
}
inside() { chroot "$root" "$@"; }
apt() { inside env DEBIAN_FRONTEND=noninteractive apt-get -y -o Dpkg::Use-Pty=0 "$@" >"$work/log" 2>&1 || fail "apt-get $*"; }
is() { # is WANT WHAT…: what a command prints inside
    local want=$1 got
    shift
    got=$(inside "$@" 2>&1) || true
    [ "$got" = "$want" ] || fail "$* gives '$got', not '$want'"
}
contains() { grep "$@" >/dev/null; } # grep -q would exit early, and fail the pipeline with SIGPIPE
said() { grep -q "$*" "$work/log" || fail "the last command has not said: $*"; }
absent() { for path; do [ ! -e "$root$path" ] || fail "$path is still there"; done; }

unmount() { umount --lazy "$root" "$work/changes" 2>/dev/null || true; }

# fresh: a new Debian. What changes in it is in memory. Small images of Debian install no
# documentation; neither does this one.
fresh() {
    unmount
    mkdir -p "$root" "$work/changes"
    mount -t tmpfs tmpfs "$work/changes"
    mkdir "$work/changes/files" "$work/changes/work"
    mount -t overlay -o "lowerdir=$base,upperdir=$work/changes/files,workdir=$work/changes/work" overlay "$root"
    mount -t proc proc "$root/proc"
    echo 'path-exclude=/usr/share/doc/*' >"$root/etc/dpkg/dpkg.cfg.d/small"
    cp "$deb" "$root/new.deb"
}

# repack NAME VERSION: another package with the same program, from the folder $work/NAME
repack() {
    sed -i "s/^Package:.*/Package: $1/; s/^Version:.*/Version: $2/" "$work/$1/DEBIAN/control"
    dpkg-deb --root-owner-group -Znone -b "$work/$1" "$root/$1.deb" >/dev/null
}

# The agents let in only clients with a token. The commands inside have this one.
export CONSUL_HTTP_TOKEN=8e1b9a52-7f0c-4d7e-9d0a-5d8f3c1b2a49

# configure: the configuration of a single server
configure() {
    cat >"$root/etc/consul.d/server.hcl" <<END
server = true
bootstrap_expect = 1
bind_addr = "127.0.0.1"
acl {
  enabled = true
  default_policy = "deny"
  tokens { initial_management = "$CONSUL_HTTP_TOKEN" agent = "$CONSUL_HTTP_TOKEN" default = "$CONSUL_HTTP_TOKEN" }
}
END
}

# agent starts the command of the unit as its user, and waits until the server leads.
agent() {
    local unit=$root/usr/lib/systemd/system/consul.service
    configure
    # shellcheck disable=SC2046 # the command has arguments
    chroot "$root" setpriv --reuid "$(sed -n 's/^User=//p' "$unit")" --regid "$(sed -n 's/^Group=//p' "$unit")" --clear-groups \
        $(sed -n 's/^ExecStart=//p' "$unit") >"$work/log" 2>&1 &
    pid=$!
    await inside consul kv get -keys
}
await() { # await COMMAND…: repeats it until it succeeds, while the process $pid runs
    for _ in {1..600}; do
        ! "$@" >/dev/null 2>&1 || return 0
        kill -0 "$pid" 2>/dev/null || fail "the process exited before this succeeded: $*"
        sleep 0.1
    done
    fail "this does not succeed: $*"
}
halt() {
    kill "$pid"
    wait "$pid" || fail "the agent ended with status $?"
}

# Consul's page "Run the Agent". `with_address COMMAND…` gives the machine the page's address, and runs a command that starts
# $page_agent. `page WRAPPER` follows the rest of the page, runs consul through the wrapper, and removes the address.
page_agent=(agent -server -bootstrap -data-dir /tmp/consul)
with_address() {
    ip link add eth0 up type veth peer eth1
    ip link set eth1 up
    ip address add 10.1.10.38/24 dev eth0
    : >"$work/log"
    "$@"
}
page() {
    await grep "member '$HOSTNAME' joined, marking health alive" "$work/log"
    said '==> Consul agent running!'
    said 'Server: true (bootstrap: true)'
    said "New leader elected: $HOSTNAME"
    (unset CONSUL_HTTP_TOKEN && "$1" consul members) |
        contains "^$HOSTNAME  10.1.10.38:8301  alive  role=consul,dc=dc1,.*,port=8300,bootstrap=1$" || fail "consul members"
    in_catalog() { curl -fs localhost:8500/v1/catalog/nodes | contains "\"Node\":\"$HOSTNAME\",\"Address\":\"10.1.10.38\""; }
    await in_catalog
    [ "$(dig @127.0.0.1 -p 8600 +short "$HOSTNAME.node.consul")" = 10.1.10.38 ] || fail "DNS does not have the node"
    kill -INT "$pid"
    wait "$pid" || fail "the agent exited with status $? after Ctrl-C"
    said "EventMemberLeave: $HOSTNAME 10.1.10.38"
    ip link delete eth0
}

# booted runs a command in the container; eventually repeats one until it succeeds.
booted() { nsenter --target "$init" --all -- "$@"; }
eventually() {
    for _ in {1..150}; do
        ! "$@" >"$work/log" 2>&1 || return 0
        sleep 0.2
    done
    booted journalctl --unit 'consul*' --no-pager --lines 50 >>"$work/log"
    fail "this does not succeed: $*"
}

# boot starts $root as a container whose first process is systemd.
boot() {
    umount "$root/proc"
    systemd-nspawn --quiet --boot --private-network --register=no --keep-unit --console=pipe --directory "$root" </dev/null >"$work/boot" 2>&1 &
    container=$!
    init() { init=$(pgrep --parent $container --exact systemd); } # nspawn first forks a short-lived child
    eventually init
    eventually booted systemctl is-system-running
}
poweroff_container() {
    booted systemctl poweroff >"$work/log" 2>&1 || true # the connection ends with the container
    wait "$container" || fail "the container has ended with status $?"
}
