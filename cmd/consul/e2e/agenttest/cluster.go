package agenttest

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/network"
)

// Spec describes a datacenter. Its servers are named s1, s2 and so on, and its client agents client, client2 and so on.
type Spec struct {
	Servers, Clients int

	// Options apply to every agent. Name is a prefix. If Addr is set, the agents get consecutive addresses from there on.
	Options    Options
	ServerArgs []string
	Hosts      []*network.Host         // one for each agent; nil: this machine
	Customize  func(i int, o *Options) // changes one agent's options; agents count from 0, servers first; optional
}

// Cluster is a running datacenter. Its agents keep their ports when they restart.
type Cluster struct {
	Servers, Clients []*Agent

	t                testing.TB
	spec             Spec
	servers, clients int // how many have been configured
}

// StartServer starts a datacenter with a single server, and waits until it is the leader.
func StartServer(t testing.TB, o Options) *Agent {
	t.Helper()
	o.Args = Bootstrap(o.Args...)
	return AwaitLeader(Start(t, o))
}

// StartCluster starts the servers and then the client agents, and waits until they answer over HTTP. It does not wait for a leader.
func StartCluster(t testing.TB, spec Spec) *Cluster {
	t.Helper()
	return newCluster(t, spec, awaitReady)
}

// LaunchCluster is like StartCluster, but does not wait.
func LaunchCluster(t testing.TB, spec Spec) *Cluster {
	t.Helper()
	return newCluster(t, spec, func([]*Agent) {})
}

func newCluster(t testing.TB, spec Spec, wait func([]*Agent)) *Cluster {
	c := &Cluster{t: t, spec: spec}
	var servers []Options
	var join []string
	for range spec.Servers {
		o := c.next(true, spec.Options.Binary, "-bootstrap-expect", fmt.Sprint(spec.Servers))
		servers, join = append(servers, o), append(join, at(o.Addr, o.Ports.SerfLAN))
	}
	for _, o := range servers {
		if len(servers) > 1 {
			o.Args = append(o.Args, RetryJoin(join)...)
		}
		c.Servers = append(c.Servers, Launch(t, o))
	}
	wait(c.Servers)
	for range spec.Clients {
		c.Clients = append(c.Clients, Launch(t, c.next(false, spec.Options.Binary, c.Join()...)))
	}
	wait(c.Clients)
	return c
}

func awaitReady(agents []*Agent) {
	for _, a := range agents {
		if err := a.ready(); err != nil {
			a.t.Fatalf("agent %s: %v", a.Name, err)
		}
	}
}

// next returns the next agent's options, with its ports reserved.
func (c *Cluster) next(server bool, binary string, args ...string) Options {
	i, o := c.servers+c.clients, c.spec.Options
	o.Binary, o.Args = binary, slices.Concat(o.Args, args)
	if server {
		c.servers++
		o.Name, o.Args = fmt.Sprint(o.Name, "s", c.servers), slices.Concat(o.Args, []string{"-server"}, c.spec.ServerArgs)
	} else {
		o.Name, o.Peering = o.Name+"client", false
		if c.clients++; c.clients > 1 {
			o.Name += fmt.Sprint(c.clients)
		}
	}
	if c.spec.Hosts != nil {
		o.Host, o.Addr = c.spec.Hosts[i], c.spec.Hosts[i].IP
	} else if o.Addr != "" {
		c.spec.Options.Addr = netip.MustParseAddr(o.Addr).Next().String()
	}
	o.setDefaults(c.t)
	if c.spec.Customize != nil {
		c.spec.Customize(i, &o)
	}
	return o
}

// AddServer starts a server that joins the cluster. An empty binary means the one under test.
func (c *Cluster) AddServer(binary string, args ...string) *Agent {
	a := Start(c.t, c.next(true, binary, append(c.Join(), args...)...))
	c.Servers = append(c.Servers, a)
	return a
}

// AddClient is like AddServer, for a client agent.
func (c *Cluster) AddClient(binary string, args ...string) *Agent {
	a := Start(c.t, c.next(false, binary, append(c.Join(), args...)...))
	c.Clients = append(c.Clients, a)
	return a
}

// Agents returns the servers, followed by the client agents.
func (c *Cluster) Agents() []*Agent { return slices.Concat(c.Servers, c.Clients) }

// Others returns the servers except the given ones.
func (c *Cluster) Others(except ...*Agent) []*Agent {
	return slices.DeleteFunc(slices.Clone(c.Servers), func(s *Agent) bool { return slices.Contains(except, s) })
}

// Leader waits until all servers agree on a leader, and returns it.
func (c *Cluster) Leader() *Agent { c.t.Helper(); return AwaitLeader(c.Servers...) }

// Join returns the arguments that make an agent join the cluster.
func (c *Cluster) Join() []string {
	var addresses []string
	for _, s := range c.Servers {
		addresses = append(addresses, s.LANAddr)
	}
	return RetryJoin(addresses)
}

// RetryJoin returns the arguments that make an agent join one of the addresses, with a retry every second.
func RetryJoin(addresses []string) []string {
	args := []string{"-retry-interval", "1s"}
	for _, a := range addresses {
		args = append(args, "-retry-join", a)
	}
	return args
}

// ACLs returns the arguments for default deny with a management token. uses names other keys of acl.tokens that get this token.
func ACLs(token string, uses ...string) []string {
	tokens := fmt.Sprintf("initial_management = %q", token)
	for _, use := range uses {
		tokens += fmt.Sprintf(", %s = %q", use, token)
	}
	return []string{"-hcl", `acl { enabled = true, default_policy = "deny", tokens { ` + tokens + ` } }`}
}

// Peer establishes a peering, in which each cluster has the given name, and returns its token. See Options.Peering.
func Peer(dialer *Agent, dialerName string, acceptor *Agent, acceptorName string) (token string) {
	t := dialer.t
	t.Helper()
	Retry(t, "peer with "+acceptorName, func() error {
		generated, _, err := acceptor.Manager().Peerings().GenerateToken(t.Context(), api.PeeringGenerateTokenRequest{PeerName: dialerName}, nil)
		if err == nil {
			token = generated.PeeringToken
			_, _, err = dialer.Manager().Peerings().Establish(t.Context(), api.PeeringEstablishRequest{PeerName: acceptorName, PeeringToken: token}, nil)
		}
		return err
	})
	return token
}
