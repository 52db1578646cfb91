package e2e

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/network"
)

// hardened is the hardening guide's cluster on a simulated network, with default ports and timing. The first server stays healthy.
type hardened struct {
	*securityPage
	nodes []*hardenedNode // the three servers, and then the client agents

	broken    sync.Map // the names of the nodes that the status may list
	sightings sightings
}

// hardenedNode is a machine. Its Agent is nil until launch.
type hardenedNode struct {
	*agenttest.Agent
	cluster       *hardened
	name, machine string
	host          *network.Host
	firewall      atomic.Pointer[func(network.Packet) bool]
}

// newHardened starts the servers, and configures the client agents without starting them.
func newHardened(t *testing.T, clients []string) *hardened {
	names := append([]string{"s1", "s2", "s3"}, clients...)
	hosts, err := network.New(t, len(names)+1)
	requireRoot(t, errors.Join(err, withTmpfs(exec.Command("true"), t.TempDir()).Run()))
	h := &hardened{securityPage: readSecurityPage(t)}
	h.sightings = sightings{first: map[finding]time.Time{}, last: map[finding]time.Time{}, blamed: map[finding]bool{}}
	h.start = hosts.Hosts[len(names)].Start
	for i, name := range names {
		h.nodes = append(h.nodes, &hardenedNode{cluster: h, name: name, machine: name, host: hosts.Hosts[i]})
	}
	hosts.Filter(func(p network.Packet) bool { return h.drops(p.From, p) || h.drops(p.To, p) })
	for i, n := range h.servers() {
		n.machine, h.text = n.host.IP, strings.ReplaceAll(h.text, fmt.Sprintf("10.1.10.%d", 38+i), n.host.IP)
	}
	h.prepare()
	for _, n := range h.servers() {
		n.launch()
	}
	for _, n := range h.servers() {
		n.AwaitOutput("Synced node info")
	}
	h.run(h.use, strings.Replace(h.clients, "web-1", strings.Join(clients, " "), 1))
	return h
}

func (h *hardened) servers() []*hardenedNode { return h.nodes[:3] }

func (h *hardened) drops(host int, p network.Packet) bool {
	if host >= len(h.nodes) {
		return false
	}
	drop := h.nodes[host].firewall.Load()
	return drop != nil && (*drop)(p)
}

// node returns the node with a name or an IP address, or nil.
func (h *hardened) node(name string) *hardenedNode {
	if i := slices.IndexFunc(h.nodes, func(n *hardenedNode) bool { return name == n.name || name == n.host.IP }); i >= 0 {
		return h.nodes[i]
	}
	return nil
}

// withTmpfs gives a command a private file system at dir, which disappears with the process.
func withTmpfs(cmd *exec.Cmd, dir string) *exec.Cmd {
	cmd.Path, cmd.Args = "/bin/sh", append([]string{"sh", "-c", `mount -t tmpfs -o size=256m tmpfs "$0" && exec "$@"`, dir}, cmd.Args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	return cmd
}

func (n *hardenedNode) launch() {
	const unset = agenttest.Default
	h, disk := n.cluster, n.cluster.t.TempDir()
	o := agenttest.Options{
		Name: n.name, Addr: n.host.IP, Client: "127.0.0.1", Host: n.host, DataDir: filepath.Join(disk, "data"),
		Ports: agenttest.Ports{RPC: unset, Server: unset, SerfLAN: unset, SerfWAN: unset},
		Args:  []string{"-config-dir", h.config(n.machine)},
	}
	if slices.Contains(h.servers(), n) {
		o.Launch = func(cmd *exec.Cmd) { withTmpfs(cmd, disk) }
	}
	n.Agent = agenttest.Launch(h.t, o)
}

// variables returns shell code that sets the node's IP address, its configuration directory and, once it runs, its data directory.
func (n *hardenedNode) variables() string {
	code := fmt.Sprintf("set -u; IP=%s ETC=%s", n.host.IP, n.cluster.config(n.machine))
	if n.Agent != nil {
		code += fmt.Sprintf(" DATA=/proc/%d/root%s", n.Pid(), n.DataDir)
	}
	return code
}

// command runs a command with the guide's variables on the admin machine or, against its own agent, on a node.
func (h *hardened) command(at *hardenedNode, command string, wantCode int) string {
	h.t.Helper()
	start, setup := h.start, regexp.MustCompile(`export .*`).FindString(h.use)
	if at != nil {
		start, setup = at.host.Start, setup+" CONSUL_HTTP_ADDR="+at.HTTPAddr
	}
	out, code := h.shell(start, setup, command)
	if code != wantCode {
		h.t.Errorf("%s: exit status %d, want %d:\n%s", command, code, wantCode, out)
	}
	return out
}

// get decodes the response to a request with the management token.
func (n *hardenedNode) get(path string, response any) error {
	_, err := n.Client().Raw().Query(path, response, &api.QueryOptions{Token: n.cluster.token})
	return err
}

// work sends the agent a KV write, a health query and a DNS query.
func (n *hardenedNode) work() error {
	_, err := n.Client().KV().Put(&api.KVPair{Key: n.name, Value: []byte(rand.Text())}, &api.WriteOptions{Token: n.cluster.token})
	if err = errors.Join(err, n.get("/v1/health/service/consul", new([]api.ServiceEntry))); err != nil {
		return err
	}
	return resolveService(n.host, n.DNSAddr, "consul", agenttest.Patience)
}
