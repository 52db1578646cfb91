package e2e

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/consul/api"
	"golang.org/x/sys/unix"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/network"
)

var grayEtcd = flag.String("gray-etcd", "", "run TestGrayMatrix and TestGrayOverload with this etcd")

const (
	grayServers = 3

	serverPort, lanPort, wanPort, cliPort, httpPort, dnsPort = 8300, 8301, 8302, 8400, 8500, 8600
)

// gray is a chaos cluster whose machines can be partly broken. It has three servers and, unless it runs etcd, two client agents.
type gray struct {
	*chaos
	nodes []*grayNode // in the order of agents
}

// grayNode is an agent, or a member of etcd, with its machine.
type grayNode struct {
	*agenttest.Agent
	index   int
	machine *network.Machine
	log     gatedWriter
}

// gatedWriter blocks its writes while it is locked.
type gatedWriter struct {
	sync.Mutex
	to io.Writer
}

func (w *gatedWriter) Write(p []byte) (int, error) {
	w.Lock()
	defer w.Unlock()
	return w.to.Write(p)
}

func withEtcd() bool { return *grayEtcd != "" }

// requireRoot is agenttest.Require, but always fails under the test's own make target.
func requireRoot(t *testing.T, err error) {
	t.Helper()
	if *chaosAll {
		check(t, err)
	}
	agenttest.Require(t, err)
}

// newGray starts a cluster and waits until it is healthy.
func newGray(t *testing.T) *gray {
	clients := 2
	if withEtcd() {
		clients = 0
	}
	hosts, err := network.New(t, grayServers+clients)
	requireRoot(t, err)
	g := &gray{chaos: &chaos{t: t, network: hosts, random: rand.New(rand.NewPCG(rand.Uint64(), 0)), history: newHistory()}}
	g.use(agenttest.LaunchCluster(t, agenttest.Spec{
		Servers: grayServers, Clients: clients, Hosts: hosts.Hosts, Customize: g.addNode,
		Options: agenttest.Options{Binary: cmp.Or(*grayEtcd, *agenttest.ConsulBinary), LogDir: t.ArtifactDir(), Ports: agenttest.Ports{RPC: agenttest.Default}},
	}))
	for i, n := range g.nodes {
		n.Agent = g.agents[i]
	}
	g.awaitHealthy()
	return g
}

// addNode gives an agent a machine that can be broken, and a service with the node's name.
func (g *gray) addNode(i int, o *agenttest.Options) {
	machine, err := g.network.Hosts[i].Intercept(g.t, unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_FLOCK, unix.SYS_LISTEN)
	requireRoot(g.t, err)
	n := &grayNode{index: i, machine: machine}
	if i >= grayServers {
		o.Name = fmt.Sprint("c", i-grayServers+1) // no name is a prefix of another
	}
	g.nodes, o.Host = append(g.nodes, n), machine
	o.Args = append(o.Args, "-hcl", fmt.Sprintf(`service { name = %q, check { tcp = "%s:%d", interval = "2s" } }`, o.Name, o.Addr, httpPort))
	var members []string
	for i, h := range g.network.Hosts[:grayServers] {
		members = append(members, fmt.Sprintf("s%d=http://%s:%d", i+1, h.IP, serverPort))
	}
	if *agenttest.ConsulBinary != "" {
		o.Args = append(o.Args, "-hcl", "performance { raft_multiplier = 1 }") // its setting for production
	}
	o.Launch = func(cmd *exec.Cmd) {
		n.log.to = cmd.Stdout
		cmd.Stdout, cmd.Stderr = &n.log, &n.log
		if withEtcd() {
			client, peer := fmt.Sprintf("http://%s:%d", o.Addr, httpPort), fmt.Sprintf("http://%s:%d", o.Addr, serverPort)
			cmd.Args = []string{"etcd", "--name", o.Name, "--data-dir", o.DataDir, "--initial-cluster", strings.Join(members, ","),
				"--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer}
		}
	}
}

// awaitHealthy waits until all nodes accept writes and resolve all services, and all servers are voters.
func (g *gray) awaitHealthy() {
	for _, n := range g.nodes {
		c := n.client(grayTimeout)
		n.Await("accept writes", func() bool { return c.put(largeValue) == nil })
		c.CloseIdleConnections()
	}
	if withEtcd() {
		return
	}
	for _, n := range g.nodes {
		for _, other := range g.nodes {
			n.Await("resolve the service of "+other.Name, func() bool { return n.client(grayTimeout).resolve(other) == nil })
		}
	}
	agenttest.AwaitVoters(g.servers...)
}

func (g *gray) voters() []*api.RaftServer {
	peers, err := g.apis[0].Operator().RaftGetConfiguration(nil)
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(peers.Servers, func(s *api.RaftServer) bool { return !s.Voter })
}

// leadership returns the leader and its Raft term.
func (g *gray) leadership() (leader *grayNode, term int) {
	g.nodes[0].Await("have a leader", func() bool {
		for _, n := range g.nodes[:grayServers] {
			if t := n.leadingTerm(); t > term {
				leader, term = n, t
			}
		}
		return leader != nil
	})
	return leader, term
}

// leadingTerm returns the server's Raft term if it is the leader, or else 0.
func (n *grayNode) leadingTerm() int {
	c := n.client(grayTimeout)
	defer c.CloseIdleConnections()
	if withEtcd() {
		var status struct {
			Header struct {
				ID string `json:"member_id"`
			}
			Leader   string
			RaftTerm int `json:",string"`
		}
		body, err := c.send(http.MethodPost, "/v3/maintenance/status", "{}")
		if err != nil || json.Unmarshal(body, &status) != nil || status.Leader != status.Header.ID {
			return 0
		}
		return status.RaftTerm
	}
	var self struct {
		Stats struct {
			Raft struct {
				State string
				Term  int `json:",string"`
			}
		}
	}
	body, err := c.send(http.MethodGet, "/v1/agent/self", "")
	if err != nil || json.Unmarshal(body, &self) != nil || self.Stats.Raft.State != "Leader" {
		return 0
	}
	return self.Stats.Raft.Term
}

// victim returns a node with a role. A server is always the one that the first client agent uses, so leadership may have to move.
func (g *gray) victim(role string) (v *grayNode) {
	if role == "client" {
		return g.nodes[len(g.nodes)-1]
	}
	g.nodes[0].Await("have a "+role+" that a client agent uses", func() bool {
		leader, _ := g.leadership()
		follower := g.nodes[(leader.index+1)%grayServers]
		if withEtcd() {
			v = map[string]*grayNode{"leader": leader, "follower": follower}[role]
			return true
		}
		if v = g.serverOf(g.nodes[grayServers]); (v == leader) == (role == "leader") {
			return true
		}
		for _, s := range g.voters() {
			if s.Node == follower.Name { // the next round checks the result
				_, _ = leader.client(agenttest.Patience).send(http.MethodPost, "/v1/operator/raft/transfer-leader?id="+s.ID, "")
			}
		}
		return false
	})
	return v
}

// serverOf returns the server that receives a client agent's writes.
func (g *gray) serverOf(n *grayNode) *grayNode {
	sent := make([]int, len(g.nodes))
	g.network.Filter(func(p network.Packet) bool {
		if p.From == n.index && p.Port == serverPort {
			sent[p.To] += p.Size
		}
		return false
	})
	c := n.client(grayTimeout)
	n.Await("accept writes", func() bool { return c.put(10*largeValue) == nil })
	g.network.Heal()
	return g.nodes[slices.Index(sent, slices.Max(sent))]
}

// reviveExited restarts the nodes whose process has exited, and returns their names.
func (g *gray) reviveExited() (names []string) {
	for _, n := range g.nodes {
		if n.Ended() {
			names = append(names, n.Name)
			n.Relaunch()
		}
	}
	return names
}
