package catalog

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/serf/serf"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// owner returns the function that deregisters a service where it is registered: at the agent that is asked, at the agent of
// the node of -node, or in the catalog if no agent runs there.
func (c *servicesDeregisterCommand) owner(agent *api.Client) (deregister func(id string) error, err error) {
	if c.node == "" {
		return agent.Agent().ServiceDeregister, nil
	}
	if c.HTTP.Datacenter != "" {
		return nil, errors.New("-node cannot be combined with -datacenter; point -http-addr at an agent in that datacenter")
	}
	members, err := agent.Agent().Members(false) // the catalog has addresses, too, but a token must not be sent to what anybody may have registered
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(members, func(m *api.AgentMember) bool { return identity.Equal(m.Name, c.node) })
	if i < 0 || serf.MemberStatus(members[i].Status) != serf.StatusAlive {
		return func(id string) error { return c.deregisterInCatalog(agent, id) }, nil
	}
	if self, err := cli.ReadAgentConfig(agent); err != nil || identity.Equal(self.NodeName, c.node) {
		return agent.Agent().ServiceDeregister, err
	}
	if deregister, err := c.remoteOwner(members[i]); err == nil {
		return deregister, nil
	}
	return func(id string) error { return c.markInCatalog(agent, id) }, nil
}

// ownerDialTimeout is the time in which the agent of another node has to accept a connection.
const ownerDialTimeout = 2 * time.Second

// remoteOwner returns the function for a running agent that is not the one that is asked, or an error if that agent does not
// answer at its address in the cluster.
func (c *servicesDeregisterCommand) remoteOwner(m *api.AgentMember) (func(id string) error, error) {
	cfg := c.HTTP.Config()
	cfg.Address = atHost(cfg.Address, m.Addr)
	_, hostPort, isURL := strings.Cut(cfg.Address, "://")
	if !isURL {
		hostPort = cfg.Address
	}
	conn, err := net.DialTimeout("tcp", hostPort, ownerDialTimeout)
	if err != nil {
		return nil, err
	}
	_ = conn.Close()
	remote, err := cli.NewClient(cfg)
	if err != nil {
		return nil, err
	}
	if self, err := cli.ReadAgentConfig(remote); err != nil || !identity.Equal(self.NodeName, m.Name) {
		return nil, cmp.Or(err, fmt.Errorf("the agent at that address belongs to node %s", self.NodeName))
	}
	return remote.Agent().ServiceDeregister, nil
}

// atHost returns the address of an agent on another host that listens as the one at address does.
func atHost(address, host string) string {
	scheme, rest, isURL := strings.Cut(address, "://")
	if !isURL {
		scheme, rest = "", address
	} else {
		scheme += "://"
	}
	_, port, err := net.SplitHostPort(rest)
	if scheme == cli.UnixScheme || err != nil {
		_, port, _ = net.SplitHostPort(cli.DefaultHTTPAddr)
	}
	if scheme == cli.UnixScheme {
		scheme = ""
	}
	return scheme + net.JoinHostPort(host, port)
}

// inCatalog returns the node of -node with the service.
func (c *servicesDeregisterCommand) inCatalog(agent *api.Client, id string) (*api.CatalogNode, error) {
	node, _, err := agent.Catalog().Node(c.node, nil)
	switch {
	case err != nil:
		return nil, err
	case node == nil:
		return nil, fmt.Errorf("there is no node %s in the catalog", c.node)
	case node.Services[id] == nil:
		return nil, fmt.Errorf("the node %s has no such service; it has %s", c.node, strings.Join(slices.Sorted(maps.Keys(node.Services)), ", "))
	}
	return node, nil
}

// deregisterInCatalog removes a service of a node without a running agent.
func (c *servicesDeregisterCommand) deregisterInCatalog(agent *api.Client, id string) error {
	node, err := c.inCatalog(agent, id)
	if err != nil {
		return err
	}
	_, err = agent.Catalog().Deregister(&api.CatalogDeregistration{Node: node.Node.Node, ServiceID: id}, nil)
	return err
}

// markInCatalog asks the agent of the node to deregister a service, and waits until it has done so. The agent finds the mark
// when it compares its services with the catalog. Until then a critical check keeps clients away. If the service were only
// taken from the catalog, the agent would register it again.
func (c *servicesDeregisterCommand) markInCatalog(agent *api.Client, id string) error {
	node, err := c.inCatalog(agent, id)
	if err != nil {
		return err
	}
	service := node.Services[id]
	service.Meta = maps.Clone(service.Meta)
	if service.Meta == nil {
		service.Meta = map[string]string{}
	}
	service.Meta[wire.MetaDeregister] = "true"
	mark := &api.CatalogRegistration{
		ID: node.Node.ID, Node: node.Node.Node, Address: node.Node.Address, SkipNodeUpdate: true, Service: service,
		Check: &api.AgentCheck{
			Node: node.Node.Node, CheckID: wire.MetaDeregister + ":" + id, Name: "Deregistration", ServiceID: id,
			Status: api.HealthCritical, Output: "the agent of the node is asked to deregister this service",
		},
	}
	if _, err := agent.Catalog().Register(mark, nil); err != nil {
		return err
	}
	c.UI.Info(fmt.Sprintf("Clients no longer find %s. Waiting for the agent on %s, which checks the catalog about once a minute.", cli.Printable(id), cli.Printable(c.node)))
	return c.awaitOwner(agent, id)
}

// maxOwnerWait is the time in which the agent of another node has to find a mark. In a cluster of 100,000 members, agents
// look into the catalog every 11 minutes.
const maxOwnerWait = 15 * time.Minute

// awaitOwner waits until a service that is marked in the catalog is deregistered.
func (c *servicesDeregisterCommand) awaitOwner(agent *api.Client, id string) error {
	var index uint64
	for end := time.Now().Add(maxOwnerWait); time.Now().Before(end); {
		node, meta, err := agent.Catalog().Node(c.node, &api.QueryOptions{WaitIndex: index, WaitTime: time.Until(end)})
		switch {
		case err != nil:
			return err
		case node == nil || node.Services[id] == nil:
			return nil
		case node.Services[id].Meta[wire.MetaDeregister] == "":
			return fmt.Errorf("the agent on %s registered the service again, as Consul agents do: run the command on that node, without -node", c.node)
		}
		index = meta.LastIndex
	}
	return fmt.Errorf("the agent on %s did not respond within %s; it will deregister the service when it next checks the catalog", c.node, maxOwnerWait)
}

// whereElse returns advice if an agent does not know a service that other nodes have, else "".
func (c *servicesDeregisterCommand) whereElse(agent *api.Client, id string, reason error) string {
	var refused api.StatusError
	if c.node != "" || !errors.As(reason, &refused) || refused.Code != http.StatusNotFound {
		return ""
	}
	names, _, err := agent.Catalog().Services(nil)
	if err != nil {
		return ""
	}
	var nodes []string
	for _, name := range slices.Sorted(maps.Keys(names)) {
		instances, _, err := agent.Catalog().Service(name, "", &api.QueryOptions{Filter: "ServiceID == " + strconv.Quote(id)})
		if err != nil {
			return ""
		}
		for _, i := range instances {
			nodes = append(nodes, "-node="+i.Node)
		}
	}
	if len(nodes) == 0 {
		return ""
	}
	return "; another agent has it: add " + strings.Join(nodes, " or ")
}
