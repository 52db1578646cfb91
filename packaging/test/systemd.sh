# Run the unit under a systemd that is the first process of a container.

main() { booted systemctl show --property MainPID --value consul; }
restarted() { [ "$(main)" != "$1" ] && [ "$(main)" != 0 ] && booted consul kv get unit/key; }

fresh
apt install /new.deb
configure
cat >"$root/etc/consul.d/check.hcl" <<'END'
enable_script_checks = true
ports { dns = 53 }
log_file = "/var/log/consul/consul.log"
service {
  name = "web"
  check {
    interval = "1s"
    # The outcome of what the unit allows and forbids to scripts.
    args = ["/bin/sh", "-c", "(sudo -n id -u; ping -c 1 127.0.0.1 >/dev/null && echo ping; touch /etc/consul.d/x && echo written; sudo -n touch /usr/x || echo read-only) 2>/dev/null"]
  }
}
END
echo 'consul ALL=(ALL) NOPASSWD: ALL' >"$root/etc/sudoers.d/consul"
boot
step "booted systemd"

booted systemd-analyze verify consul.service >"$work/log" 2>&1 || fail "systemd-analyze verify"
[ ! -s "$work/log" ] || fail "systemd-analyze verify has remarks"
booted systemctl enable --now consul >"$work/log" 2>&1 || fail "systemctl enable --now"
eventually booted consul kv put unit/key value
output() { booted consul watch -type checks -service web | grep -F '"Output": "0\nping\nwritten\nread-only\n"'; }
eventually output
step "started: scripts of checks have sudo and ping, and can write to /etc/consul.d but not to /usr"
[ -n "$(booted ss -Hlnu 'sport = :53')" ] || fail "nothing listens on port 53"
grep -q 'listening address=.*:53 ' "$root"/var/log/consul/consul*.log || fail "the log file does not have the port of DNS"

echo 'service { name = "late" }' >"$root/etc/consul.d/late.hcl"
booted systemctl reload consul
late() { booted consul catalog services | grep -x late; }
eventually late
echo 'service { name = "later" }' >"$root/etc/consul.d/later.hcl"
booted consul reload >"$work/log" 2>&1 || fail "consul reload"
later() { booted consul catalog services | grep -x later; }
eventually later
step "reloaded by systemctl and by consul: new services are in the catalog"

before=$(main)
booted systemctl kill --signal KILL consul
eventually restarted "$before"
step "killed: it runs again, with its data"

mkdir -p "$root/etc/systemd/system/consul.service.d"
printf '[Service]\nWatchdogSec=3\n' >"$root/etc/systemd/system/consul.service.d/override.conf"
booted systemctl daemon-reload
booted systemctl restart consul
before=$(main)
booted systemctl kill --signal STOP consul
eventually restarted "$before"
watchdog() { booted journalctl --unit consul --no-pager | grep 'Watchdog timeout'; }
eventually watchdog
rm -r "$root/etc/systemd/system/consul.service.d"
booted systemctl daemon-reload
step "stood still: the watchdog has restarted it"

sed -i 's/"127.0.0.1"/"10.1.10.38"/' "$root/etc/consul.d/server.hcl"
booted systemctl restart consul >"$work/log" 2>&1 && fail "it runs without an address"
for _ in {1..6}; do # more often than systemd tries by default
    tries=$(booted systemctl show --property NRestarts --value consul)
    more() { [ "$(booted systemctl show --property NRestarts --value consul)" -gt "$tries" ]; }
    eventually more
done
booted ip address add 10.1.10.38/32 dev lo
eventually booted consul kv get unit/key
step "tried to start until the machine had its address"

before=$(main)
booted dpkg -i /new.deb >"$work/log" 2>&1 || fail "dpkg -i"
said "the old program is still running"
[ "$(main)" = "$before" ] || fail "an upgrade has restarted the agent"
booted systemctl restart consul
eventually booted consul kv get unit/key
step "upgraded and restarted"

booted systemctl stop consul
[ "$(booted systemctl show --property Result --value consul)" = success ] || fail "it has not stopped well"
booted systemctl start consul
booted apt-get remove -y -q actor-consul >"$work/log" 2>&1 || fail "apt-get remove"
[ "$(booted pgrep --count --exact consul)" = 0 ] || fail "the agent runs without its package"
absent /etc/systemd/system/multi-user.target.wants/consul.service
booted dpkg -i /new.deb >"$work/log" 2>&1 || fail "dpkg -i"
said "the agent is off"
step "stopped, removed and installed again"

booted systemd-run --quiet --unit consul-first --service-type notify \
    consul agent -server -bootstrap -secure -data-dir /opt/first -node first -bind 127.0.0.2 -client 127.0.0.2
admin() { booted env CONSUL_HTTP_TOKEN="$(cat "$root/opt/first/secure/management.token")" consul "$@"; }
join_token() { (umask 077 && admin join-token create -http-addr 127.0.0.2:8500 >"$root/etc/consul-join-token"); }
eventually join_token
booted find /opt/consul /etc/consul.d -mindepth 1 ! -name consul.hcl -delete
cat >"$root/etc/consul.d/join.hcl" <<'END'
node_name = "second"
bind_addr = "127.0.0.1"
join_token_file = "$CREDENTIALS_DIRECTORY/join-token"
END
mkdir -p "$root/etc/systemd/system/consul.service.d"
cat >"$root/etc/systemd/system/consul.service.d/override.conf" <<'END'
[Service]
LoadCredential=join-token:/etc/consul-join-token
SetCredential=join-token:\n
END
booted systemctl daemon-reload
booted timeout 60 systemctl start consul >"$work/log" 2>&1 || fail "it does not join with a credential"
rm "$root/etc/consul-join-token"
booted systemctl restart consul >"$work/log" 2>&1 || fail "it does not start without its join token"
eventually admin kv put secure/key value
step "joined a secure cluster with a credential, and restarted without it"

mapfile -t sandbox < <(sed -nE 's/^(User|InaccessiblePaths|TemporaryFileSystem|BindReadOnlyPaths)=/--property=&/p' "$root/usr/lib/systemd/system/consul-proxy.service")
[ "$(booted systemd-run --quiet --pipe "${sandbox[@]}" find /opt/consul -type f)" = /opt/consul/secure/ca.pem ] ||
    fail "the proxy does not see ca.pem, or sees other files of the agent"
step "the proxy sees only ca.pem"
poweroff_container
