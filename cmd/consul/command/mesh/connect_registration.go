package mesh

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/identity"
)

// proxyFlags say which proxy a command is about.
type proxyFlags struct {
	id, sidecarFor string
	node           string
}

func (p *proxyFlags) add(f *flag.FlagSet) {
	f.StringVar(&p.id, "proxy-id", "", "service `ID` of the proxy (default $CONNECT_PROXY_ID)")
	f.StringVar(&p.sidecarFor, "sidecar-for", "", "run the sidecar proxy of the service instance `ID` (default $CONNECT_SIDECAR_FOR)")
	f.StringVar(&p.node, "node-name", "", "look up the proxy in the catalog, on the node `NAME`, instead of on the agent")
}

// read completes the flags with the environment.
func (p *proxyFlags) read() {
	p.id = cmp.Or(p.id, os.Getenv("CONNECT_PROXY_ID"))
	p.sidecarFor = cmp.Or(p.sidecarFor, os.Getenv("CONNECT_SIDECAR_FOR"))
}

// find returns the registration of the proxy.
func (p *proxyFlags) find(agent *api.Client, gateway *gatewayFlags) (*api.AgentService, error) {
	if p.id == "" {
		found, err := p.lookUp(agent, gateway.kind())
		if err != nil {
			return nil, err
		}
		p.id = found.ID
	}
	found, err := registration(agent, p.id, p.node)
	switch {
	case isNotFound(err):
		return nil, fmt.Errorf("failed fetch proxy config from local agent: %w\n"+
			"Register the proxy first: run `consul services register` with a service definition that has a sidecar_service", err)
	case err != nil:
		return nil, fmt.Errorf("failed fetch proxy config from local agent: %w", err)
	case found.Proxy == nil:
		return nil, fmt.Errorf("service is not a Connect proxy or gateway\n"+
			"Use -sidecar-for=%s to run its sidecar, or pass its proxy's ID", found.ID)
	}
	return found, nil
}

// lookUp finds the only proxy of a service, or the only gateway of a kind.
func (p *proxyFlags) lookUp(agent *api.Client, kind api.ServiceKind) (*api.AgentService, error) {
	services, err := agent.Agent().Services()
	switch {
	case err != nil:
		return nil, fmt.Errorf("Failed looking up the proxy: %w", err)
	case p.sidecarFor != "":
		return sidecarOf(services, p.sidecarFor)
	default:
		return gatewayOf(services, kind)
	}
}

// sidecarOf returns the proxy of an instance.
func sidecarOf(services map[string]*api.AgentService, instance string) (*api.AgentService, error) {
	found := matching(services, func(s *api.AgentService) bool {
		return s.Kind == api.ServiceKindConnectProxy && s.Proxy != nil && identity.Equal(s.Proxy.DestinationServiceID, instance)
	})
	if of := services[instance]; of != nil { // a different service's proxy may have named the ID before the instance was registered
		own := slices.DeleteFunc(slices.Clone(found), func(s *api.AgentService) bool { return s.Proxy.DestinationServiceName != of.Service })
		if len(own) > 0 {
			found = own
		}
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		return nil, errors.New("No sidecar proxy registered for " + instance + withoutSidecar(services, instance))
	default:
		return nil, fmt.Errorf("More than one sidecar proxy registered for %s.\n    Start proxy with -proxy-id and one of the following IDs: %s",
			instance, strings.Join(ids(found), ", "))
	}
}

// withoutSidecar says what to do about an instance that has no proxy.
func withoutSidecar(services map[string]*api.AgentService, instance string) string {
	if s := services[instance]; s != nil {
		return "\nThe service is registered without a sidecar: add `connect { sidecar_service {} }` to its definition, and register it again"
	}
	named := matching(services, func(s *api.AgentService) bool { return s.Service == instance })
	if len(named) > 0 {
		return fmt.Sprintf("\nThat is a service name. Use one of its instance IDs: %s", strings.Join(ids(named), ", "))
	}
	return "\nNo service with this ID is registered with this agent: register it with `consul services register`"
}

// gatewayOf returns the only gateway of a kind.
func gatewayOf(services map[string]*api.AgentService, kind api.ServiceKind) (*api.AgentService, error) {
	found := matching(services, func(s *api.AgentService) bool { return s.Kind == kind })
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		return nil, fmt.Errorf("No %s services registered with this agent\nUse -register to register one", kind)
	default:
		return nil, fmt.Errorf("Cannot lookup the %s's proxy ID because multiple are registered with the agent\nChoose one with -proxy-id: %s",
			kind, strings.Join(ids(found), ", "))
	}
}

// matching returns the services for which fits is true, sorted by ID.
func matching(services map[string]*api.AgentService, fits func(*api.AgentService) bool) []*api.AgentService {
	var found []*api.AgentService
	for _, s := range services {
		if fits(s) {
			found = append(found, s)
		}
	}
	slices.SortFunc(found, func(a, b *api.AgentService) int { return strings.Compare(a.ID, b.ID) })
	return found
}

func ids(services []*api.AgentService) []string {
	list := make([]string, len(services))
	for i, s := range services {
		list[i] = s.ID
	}
	return list
}

// registration returns a service of the agent, or with a node one of the catalog, with the settings from config entries.
func registration(agent *api.Client, id, node string) (*api.AgentService, error) {
	if node == "" {
		s, _, err := agent.Agent().Service(id, nil)
		return s, err
	}
	list, _, err := agent.Catalog().NodeServiceList(node, &api.QueryOptions{Filter: fmt.Sprintf("ID == %q", id), MergeCentralConfig: true})
	switch {
	case err != nil:
		return nil, err
	case list == nil || list.Node == nil:
		return nil, fmt.Errorf("the catalog has no node %q", node)
	case len(list.Services) != 1:
		return nil, fmt.Errorf("the node %q has no service with the ID %q", node, id)
	}
	found := list.Services[0]
	found.Datacenter = list.Node.Datacenter
	return found, nil
}

// isNotFound reports whether an agent has answered that there is no such thing.
func isNotFound(err error) bool {
	var refused api.StatusError
	return errors.As(err, &refused) && refused.Code == http.StatusNotFound
}
