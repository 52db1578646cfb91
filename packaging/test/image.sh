# Push the images to a registry, pull them, and run them with runc.

cat >"$work/registry.yml" <<END
{version: "0.1", storage: {filesystem: {rootdirectory: "$work/registry"}}, http: {addr: "127.0.0.1:5000"}}
END
bin/registry/usr/bin/docker-registry serve "$work/registry.yml" >"$work/log" 2>&1 &
pid=$! registry=$!
await curl -fs http://127.0.0.1:5000/v2/
mkdir -p "$work/.config/containers"
printf '[[registry]]\nlocation = "127.0.0.1:5000"\ninsecure = true\n' >"$work/.config/containers/registries.conf"
push() { HOME=$work packaging/push.sh 127.0.0.1:5000/consul:test "$@" 2>"$work/log"; }
for kind in image minimal-image; do
    pushed=$(push "${deb%_*}"_linux_*."$kind.tar") || fail "cannot push the $kind"
    HOME=$work skopeo copy "docker://$pushed" "oci:$work/pulled:$kind" >"$work/log" 2>&1 || fail "cannot pull the $kind"
done
! push "${deb%_*}"_linux_*image.tar || fail "both variants were pushed under one tag"
said 'two archives have the same platform'
kill $registry
step "pushed both images, and pulled them by digest"

bundle=$work/bundle data=$work/bundle/rootfs/consul/data
unpack() {
    rm -rf "$bundle"
    umoci unpack --image "$work/pulled:$1" "$bundle" >"$work/log" 2>&1 || fail "cannot unpack the $1"
    mv "$bundle/config.json" "$work/config.json"
}

# run FILTER [ARGUMENT…] starts a container like `docker run --read-only --net=host -v …:/consul/data IMAGE ARGUMENT…`.
# The jq filter changes the settings of its process.
run() {
    jq --arg data "$data" --arg host "$HOSTNAME" --arg args "${*:2}" '
        .hostname = $host | .root.readonly = true | .linux.namespaces |= map(select(.type != "network"))
        | .mounts |= map(select(.destination != "/consul/data")) + [
            {destination: "/consul/data", source: $data, options: ["bind"]}, {destination: "/tmp", type: "tmpfs", source: "tmpfs"}]
        | .process |= (.terminal = false
            | .capabilities = ([("CHOWN", "DAC_OVERRIDE", "SETUID", "SETGID", "NET_BIND_SERVICE") | "CAP_" + .] | {bounding: ., permitted: ., effective: .})
            | if $args != "" then .args = .args[:1] + ($args / " ") else . end
            | '"$1)" "$work/config.json" >"$bundle/config.json"
    runc --root "$work/runc" run --bundle "$bundle" "${work##*/}" >"$work/log" 2>&1 &
    pid=$!
}
contained() { runc --root "$work/runc" exec "${work##*/}" "$@"; }
runs_as() {
    await contained consul kv put image/started yes
    [ "$(stat -c %u:%g "/proc/$(pgrep --parent $pid)")" = "$1" ] || fail "the agent of the $kind does not run as $1"
}
server=(agent -server -bootstrap -bind 127.0.0.1)
as_consul='.user = {uid: 100, gid: 1000} | .capabilities = {}'

for kind in minimal-image image; do
    unpack $kind
    run '.env += ["CONSUL_LOCAL_CONFIG={\"node_name\": \"of-image\"}"]'
    runs_as 100:1000
    said "Node name: 'of-image'"
    halt

    chown -R 0:1000 "$data" # as on a new volume
    (umask 077 && echo 'node_name = "of-root"' >"$bundle/rootfs/consul/config/root.hcl")
    run .
    runs_as 0:0
    said 'that user cannot read /consul/config/root.hcl'
    halt
    rm "$bundle/rootfs/consul/config/root.hcl"

    with_address run . "${page_agent[@]}"
    page contained
    step "$kind: ran the default command, and the page"

    run "$as_consul" "${server[@]}"
    runs_as 100:1000
    contained consul kv put image/key value >/dev/null
    halt

    for owner in 0:0 100:1000; do # the volume of an earlier release, and of HashiCorp's image
        chown -R $owner "$data"
        run . "${server[@]}"
        runs_as 100:1000
        [ "$(contained consul kv get image/key)" = value ] || fail "the $kind has lost the data in a volume of $owner"
        halt
    done

    run '.env += ["CONSUL_UID=1234", "CONSUL_GID=4321"] | .args[0] = "docker-entrypoint.sh"' "${server[@]}" -dns-port 53
    runs_as 1234:4321
    halt
    step "$kind: ran as user 100, on existing volumes, and as CONSUL_UID"
done

cat >"$bundle/rootfs/consul/config/check.hcl" <<'END'
enable_local_script_checks = true
check {
  name     = "script"
  interval = "1s"
  args     = ["/bin/sh", "-c", "echo $(id -un) $(curl -fs http://127.0.0.1:8500/v1/status/leader | jq -r .)"]
}
END
run "$as_consul"
checked() { contained wget -qO- http://127.0.0.1:8500/v1/agent/checks | contains -F 'consul 127.0.0.1:8300\n'; }
await checked
contained openssl verify /usr/share/ca-certificates/mozilla/ISRG_Root_X1.crt >/dev/null || fail "the image does not trust the public CAs"
contained grep -q /busybox/1: /usr/share/doc/SOURCES || fail "the image does not say where the source code of BusyBox is"
halt
step "image: ran a script check with sh, curl and jq; the public CAs are trusted"
