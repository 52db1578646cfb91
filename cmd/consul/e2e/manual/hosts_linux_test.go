package manual

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

const (
	// firstCommand is that of Consul's "Run the Agent" guide, with a data directory that belongs to the test.
	firstCommand = "./bin/consul agent -server -bootstrap -data-dir data"

	lanLink    = "eth0=192.168.1.20/24"
	secondLink = "eth1=10.0.0.5/24"
	dockerLink = "docker0=172.17.0.1/16"
	publicLink = "wan0=203.0.113.20/24"

	// nothingPublic fails if a socket has a wildcard or public address.
	nothingPublic = "! ss -Hlntu | awk '{ print $5 }' | grep -F -e '*' -e 0.0.0.0 -e '[::]' -e 203.0.113. -e 2001:db8:"

	// otherPorts lets a client agent run beside the first server.
	otherPorts = " -node birch -data-dir birch -serf-lan-port 9301 -http-port 9500 -dns-port 9600"
)

// A host is a shell in a new network namespace. becomeShell has checked that before any interface changes.
type host struct {
	t  *testing.T
	sh *shell
}

// newHost creates the links, each NAME=CIDR. The first one gets the default route.
func newHost(t *testing.T, links ...string) host {
	tier.Long(t)
	t.Parallel()
	agenttest.DependOnSources(t)
	for _, program := range []string{"ip", "ss", "curl", "dig"} {
		_, err := exec.LookPath(program)
		agenttest.Require(t, err)
	}
	h := host{t, startShell(t, newClone(t), sharedProcesses)}
	for i, link := range links {
		h.addLink(link, i == 0)
	}
	return h
}

func (h host) addLink(link string, defaultRoute bool) {
	name, cidr, _ := strings.Cut(link, "=")
	family := "-4"
	if strings.Contains(cidr, ":") {
		family, cidr = "-6", cidr+" nodad"
	}
	h.run(fmt.Sprintf("ip link add %[1]s type veth peer name p%[1]s && ip link set p%[1]s up && ip link set %[1]s up && ip addr add %[2]s dev %[1]s", name, cidr), "")
	h.await("ip link show "+name, "… state UP …")
	if defaultRoute {
		h.run("ip "+family+" route replace default dev "+name, "")
	}
}

func (h host) run(command, output string) {
	h.t.Helper()
	runStep(h.t, h.sh, step{command: command, output: output})
}

func (h host) await(command, output string) {
	h.t.Helper()
	runStep(h.t, h.sh, step{command: command, output: output, waits: true})
}

func (h host) start(command, output string) {
	h.t.Helper()
	runStep(h.t, h.sh, step{command: command, output: output, background: true})
}

// interrupt sends Ctrl-C to the latest agent, which must exit with 0.
func (h host) interrupt() { h.run(interrupt, "") }

func (h host) awaitCatalog(addr string) {
	h.t.Helper()
	h.await("curl localhost:8500/v1/catalog/nodes", `…"Node":"alder","Address":"`+addr+`"…`)
}

func TestFirstAgent(t *testing.T) {
	for name, tt := range map[string]struct {
		links      []string
		line, addr string
	}{
		"private":           {[]string{lanLink}, "Advertising", "192.168.1.20"},
		"offline":           {nil, "Binding only", "127.0.0.1"},
		"docker":            {[]string{lanLink, dockerLink}, "Advertising", "192.168.1.20"},
		"vpn":               {[]string{lanLink, "wg0=10.8.0.2/24"}, "Advertising", "192.168.1.20"},
		"ipv6":              {[]string{"eth0=fd12::20/64"}, "Advertising", "fd12::20"},
		"sandbox":           {[]string{"eth0=192.0.2.20/24"}, "Advertising", "192.0.2.20"},
		"link_local":        {[]string{"eth0=169.254.3.4/16"}, "Binding only", "127.0.0.1"},
		"public":            {[]string{publicLink}, "Binding only", "127.0.0.1"},
		"public_docker":     {[]string{publicLink, dockerLink}, "WARNING: Advertising", "172.17.0.1"},
		"public_lan_docker": {[]string{publicLink, lanLink, dockerLink}, "Advertising", "192.168.1.20"},
		"public_lan":        {[]string{publicLink, lanLink}, "Advertising", "192.168.1.20"},
		"dual_stack":        {[]string{lanLink, "wan0=2001:db8::20/64"}, "Advertising", "192.168.1.20"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t, tt.links...)
			h.start(firstCommand, tt.line+" "+tt.addr)
			h.awaitCatalog(tt.addr)
			h.await("consul members", "alder …"+tt.addr+"…:8301 alive role=consul…")
			dig := "dig @127.0.0.1 -p 8600 alder.node.consul"
			if strings.Contains(tt.addr, ":") {
				dig += " AAAA"
			}
			h.await(dig, "… ANSWER SECTION: alder.node.consul. 0 IN A… "+tt.addr+" …")
			h.run(nothingPublic, "")
			h.interrupt()
		})
	}
}

// TestJoinOnPublicHost joins an agent with advertise_addr through another private address, and then starts it behind a NAT.
func TestJoinOnPublicHost(t *testing.T) {
	h := newHost(t, publicLink, lanLink, secondLink)
	h.start(firstCommand+" -advertise 192.168.1.20", "Consul agent running!")
	h.start("consul agent -retry-join 10.0.0.5:8301"+otherPorts, "Consul agent running!")
	h.await("consul catalog nodes -http-addr 127.0.0.1:9500", "… birch …")
	h.run(nothingPublic, "")
	h.interrupt()
	h.interrupt()
	h.start(firstCommand+" -data-dir nat -advertise 198.51.100.7", "Consul agent running!")
	h.awaitCatalog("198.51.100.7")
	h.run("ss -Hlntu | grep -cE '(192.168.1.20|10.0.0.5):830[012] '", "10")
	h.run(nothingPublic, "")
}

func TestBridgeOnPublicHost(t *testing.T) {
	h := newHost(t, publicLink, dockerLink)
	h.start(firstCommand, "Consul agent running!")
	for _, addr := range []string{"127.0.0.1", "172.17.0.1"} {
		h.run("ss -Hlntu | grep -c '"+addr+":830[012] '", "5")
	}
	h.start("consul agent -retry-join 127.0.0.1:8301"+otherPorts, "Consul agent running!")
	h.await("consul catalog nodes -http-addr 127.0.0.1:9500", "… birch …")
	h.interrupt()
	h.interrupt()
	h.start(firstCommand+" -serf-wan-bind 0.0.0.0", "Consul agent running!")
	h.run("ss -Hlnt | grep -cE '(\\*|0.0.0.0):830[012] '", "1")
	h.interrupt()
	h.start(firstCommand+" -bind 0.0.0.0", "… also listens on this host's public address…")
}

// TestReadmeOnOtherHosts runs the README where the agent does not choose loopback, as it does in TestExamples.
func TestReadmeOnOtherHosts(t *testing.T) {
	readme, err := readPage(root + "/README.md")
	check(t, err)
	for name, links := range map[string][]string{"laptop": {lanLink, dockerLink, "wan0=2001:db8::20/64"}, "ipv6": {"eth0=fd12::20/64"}} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t, links...)
			for _, s := range readme.steps {
				runStep(t, h.sh, s)
			}
		})
	}
}

func TestNetworkChanges(t *testing.T) {
	h := newHost(t)
	h.start(firstCommand, "Binding only 127.0.0.1")
	h.await("consul kv put kept yes", "")
	h.addLink(secondLink, false)
	h.run("consul reload >reload.log && ! grep _addr reload.log", "")
	h.interrupt()

	h.start(firstCommand, "Advertising 10.0.0.5")
	h.awaitCatalog("10.0.0.5")
	h.addLink(lanLink, true)
	h.addLink(dockerLink, false)
	h.run("consul reload >reload.log && ! grep _addr reload.log", "")
	h.interrupt()

	h.run("rm data/advertised-addresses", "") // as after an upgrade
	h.start(firstCommand, "Advertising 10.0.0.5")
	h.interrupt()
	h.run(firstCommand+" -bind 10.9.9.9", "… does not have that address…")
	h.start(firstCommand+" -node renamed", "Advertising 10.0.0.5")
	h.interrupt()

	h.run("for link in eth0 eth1 docker0; do ip link set $link down; done", "")
	h.start(firstCommand, "Binding only 127.0.0.1")
	h.await("consul kv get kept", "yes")
}

func TestMemberNeverUsesLoopback(t *testing.T) {
	h := newHost(t, lanLink, secondLink)
	h.start(firstCommand, "Advertising 192.168.1.20")
	h.start("consul agent -retry-join 10.0.0.5:8301"+otherPorts, "Advertising 10.0.0.5")
	h.await("grep birch data/serf/local.snapshot", "")
	h.run("kill -9 $(jobs -p); wait; ip link del eth0 && ip link del eth1", "")
	h.run(firstCommand, "… no private IPv4 address found … -bind 127.0.0.1 …")
}

func TestJoinTokenAddress(t *testing.T) {
	h := newHost(t, publicLink)
	h.run("export CONSUL_HTTP_TOKEN_FILE=data/secure/management.token", "")
	h.start(firstCommand+" -secure", "Binding only 127.0.0.1")
	h.await("consul join-token create", "… only loopback addresses…")
	h.interrupt()

	h.addLink(lanLink, true)
	h.addLink(secondLink, false)
	h.start(firstCommand+" -secure -bind eth1", "Advertise addr: '10.0.0.5'")
	h.await("consul join-token create >new.token", "Created … -data-dir DIR")
	h.start("consul agent -join-token-file late.token"+otherPorts, "Cannot join yet")
	h.run("mv new.token late.token", "")
	h.await("consul members", "… birch 10.0.0.5:9301 alive …")
}

func TestSecondAgent(t *testing.T) {
	const port = "address already in use"
	for name, tt := range map[string]struct{ command, collision string }{
		"same":     {firstCommand, "in use by another agent"},
		"rpc_addr": {"consul agent -server -bootstrap -data-dir $(mktemp -d) -rpc-addr 127.0.0.1:8401", port},
		"dev":      {"consul agent -dev", port},
		"client":   {"consul agent -data-dir $(mktemp -d) -retry-join 127.0.0.1", port},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t, lanLink, dockerLink)
			h.start(firstCommand, "Consul agent running!")
			for _, node := range []string{"alder-2", "alder-3"} {
				h.run(tt.command+" 2>&1 | tee error.log", "…"+tt.collision+"…")
				h.start(`eval "$(grep '^  *[./a-z]*consul agent' error.log)"`, "Node name: '"+node+"'")
				h.run("consul members $(grep -o -e '-http-addr .*' error.log)", "…"+node+"…")
			}
			if name == "client" {
				h.await("consul members | grep -c alive", "3")
			}
		})
	}
}
