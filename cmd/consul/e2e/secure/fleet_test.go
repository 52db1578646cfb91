package secure

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// fleet is a cluster whose machines are created from templates, with secrets from `consul credentials init`.
type fleet struct {
	*cluster
	serverToken, clientToken string
}

// newFleet creates the secrets. The retry_join of every agent names the first hosts of the network, as many as seeds.
func newFleet(c *cluster, seeds int) *fleet {
	c.Helper()
	workstation := c.machineOn(c.network.Hosts[0])
	workstation.shell("consul credentials init secrets")
	for _, host := range c.network.Hosts[:seeds] {
		c.args = append(c.args, "-retry-join", host.IP)
	}
	c.useToken(workstation.shell("cat secrets/management.token"))
	return &fleet{c, workstation.shell("cat secrets/server.token"), workstation.shell("cat secrets/client.token")}
}

// addServers launches servers on new machines, and does not wait.
func (f *fleet) addServers(names ...string) {
	f.Helper()
	for _, name := range names {
		f.servers = append(f.servers, f.join(name, f.serverToken, "-server", "-bootstrap-expect=3"))
	}
}

// addClient launches a client agent with a service on a new machine, and does not wait.
func (f *fleet) addClient(name, token string) *machine {
	f.Helper()
	m := f.join(name, token, f.service(name)...)
	f.clients = append(f.clients, m)
	return m
}

// service returns the arguments that define an instance of the service web.
func (c *cluster) service(id string) []string {
	return []string{"-hcl", fmt.Sprintf(`service { name = "web", id = %q, port = 80, token = %q }`, id, c.token)}
}

// awaitService waits until the catalog has the agent as a healthy node with its own address and node ID, and with only this service.
func (m *machine) awaitService(id string) {
	m.c.Helper()
	agenttest.Retry(m.c, "the service of "+m.Name, func() error { return m.checkService(id) })
}

func (m *machine) checkService(id string) error {
	nodeID, errID := os.ReadFile(filepath.Join(m.DataDir, "node-id"))
	found, _, err := m.Manager().Health().Service("web", "", true, &api.QueryOptions{Filter: fmt.Sprintf("Node.Node == %q", m.Name)})
	if err := errors.Join(errID, err); err != nil {
		return err
	}
	var got []string
	for _, e := range found {
		got = append(got, fmt.Sprintln(e.Service.ID, e.Node.Address, e.Node.ID, len(e.Checks)))
	}
	if want := fmt.Sprintln(id, m.Addr, strings.TrimSpace(string(nodeID)), 1); !slices.Equal(got, []string{want}) {
		return fmt.Errorf("its healthy instances are %q, want %q", got, want)
	}
	return nil
}

// awaitSettled waits until all agents work, the peer set has exactly the servers' current node IDs, and the status is clean.
func (f *fleet) awaitSettled() {
	f.Helper()
	var want []string
	for _, s := range f.servers {
		s.AwaitOutput("Consul agent running!")
		want = append(want, strings.TrimSpace(s.read("node-id")))
	}
	slices.Sort(want)
	agenttest.Retry(f, "the peer set", func() error {
		peers, err := f.servers[0].Manager().Operator().RaftGetConfiguration(nil)
		if err != nil {
			return err
		}
		var got []string
		for _, p := range peers.Servers {
			got = append(got, p.ID)
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			return fmt.Errorf("it has %v, want %v", got, want)
		}
		return nil
	})
	f.awaitWorking()
	f.leader().AwaitHealthy(len(f.servers))
	f.awaitClean()
}

// rebuild kills the agent, and starts it with the same command line and an empty disk.
func (m *machine) rebuild() {
	m.c.Helper()
	m.Kill()
	agenttest.Check(m.c, os.RemoveAll(m.DataDir))
	m.Relaunch()
}

func (c *cluster) rotateKeys() {
	c.Helper()
	c.consul("credentials", "rotate-ca")
	c.consul("credentials", "rotate-gossip-key")
}
