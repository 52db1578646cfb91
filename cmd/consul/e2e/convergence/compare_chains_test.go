package convergence

import (
	"cmp"
	"encoding/json"
	"slices"
	"testing"

	"github.com/hashicorp/consul/api"
)

// routing is a model of discovery chains that shares no code with the agent. It covers the fields that writes_config_test.go sets.
type routing []routingEntry

type routingEntry struct {
	Kind, Name, Protocol string

	Config    struct{ Protocol string }
	Routes    []struct{ Destination chainTarget }
	Splits    []chainTarget
	Subsets   map[string]*struct{}
	Redirect  chainTarget
	Failover  map[string]chainTarget
	Sources   []struct{ Permissions []struct{} }
	Listeners []api.IngressListener
}

type chainTarget struct{ Service, ServiceSubset string }

func (c *cluster) primaryRouting() (all routing) {
	c.await("the primary's config entries", func() error {
		all = nil
		r := &reader{member: c.leader(), mode: "consistent"}
		for _, kind := range append([]string{api.ProxyDefaults, api.IngressGateway}, serviceKinds...) {
			var entries routing
			r.read("config/"+kind, &entries)
			all = append(all, entries...)
		}
		return r.err
	})
	return all
}

// find returns an entry, or the zero value.
func (r routing) find(kind, name string) (found routingEntry) {
	if i := slices.IndexFunc(r, func(e routingEntry) bool { return e.Kind == kind && e.Name == name }); i >= 0 {
		found = r[i]
	}
	return found
}

// valid reports whether every chain compiles, and has the protocol that its intentions and listeners need.
func (r routing) valid() bool {
	valid := true
	for _, e := range r {
		c := r.walk(e.Name)
		valid = valid && !c.invalid
		for _, s := range e.Sources {
			valid = valid && (len(s.Permissions) == 0 || c.protocol != "tcp")
		}
		for _, l := range e.Listeners {
			for _, s := range l.Services {
				behind := r.walk(s.Name)
				valid = valid && (behind.protocol == l.Protocol || l.Protocol == "tcp" && !behind.needsHTTP)
			}
		}
	}
	return valid
}

// chainWalk holds the findings about one service's chain.
type chainWalk struct {
	routing
	protocol           string
	needsHTTP, invalid bool
}

func (r routing) walk(service string) *chainWalk {
	c := &chainWalk{routing: r}
	for _, route := range r.find(api.ServiceRouter, service).Routes {
		c.needsHTTP = true
		c.addProtocol(service)
		c.split(route.Destination, nil)
	}
	c.split(chainTarget{Service: service}, nil)
	c.invalid = c.invalid || c.needsHTTP && c.protocol == "tcp"
	return c
}

func (c *chainWalk) addProtocol(service string) {
	protocol := cmp.Or(c.find(api.ServiceDefaults, service).Protocol, c.find(api.ProxyDefaults, api.ProxyConfigGlobal).Config.Protocol, "tcp")
	c.protocol = cmp.Or(c.protocol, protocol)
	c.invalid = c.invalid || c.protocol != protocol
}

// split follows splitters, and then a resolver and its failover. path lists the splitters that led here.
func (c *chainWalk) split(t chainTarget, path []string) {
	switch splits := c.find(api.ServiceSplitter, t.Service).Splits; {
	case splits == nil || t.ServiceSubset != "" || len(path) > 0 && path[len(path)-1] == t.Service:
		for _, failover := range c.resolve(t, nil).Failover {
			c.resolve(failover, nil)
		}
	case slices.Contains(path, t.Service):
		c.invalid = true
	default:
		c.needsHTTP = true
		for _, next := range splits {
			c.split(next, append(path, t.Service))
		}
	}
}

// resolve follows redirects, and returns the last resolver. path lists the resolvers that led here.
func (c *chainWalk) resolve(t chainTarget, path []string) routingEntry {
	c.addProtocol(t.Service)
	e := c.find(api.ServiceResolver, t.Service)
	switch {
	case slices.Contains(path, t.Service):
		c.invalid = true
	case e.Redirect.Service != "" && e.Redirect.Service != t.Service:
		return c.resolve(e.Redirect, append(path, t.Service))
	case t.ServiceSubset != "" && e.Subsets[t.ServiceSubset] == nil:
		c.invalid = true
	}
	return e
}

func TestRoutingModel(t *testing.T) {
	const base = `[{"Kind":"proxy-defaults","Name":"global","Config":{"protocol":"http"}},
		{"Kind":"service-router","Name":"web","Routes":[{"Destination":{"Service":"api"}}]},
		{"Kind":"service-splitter","Name":"api","Splits":[{"Service":"db"}]},{"Name":"db","Kind":`
	for entry, want := range map[string]bool{
		`"service-defaults","Protocol":"http"`:                                           true,
		`"service-defaults","Protocol":"grpc"`:                                           false,
		`"service-splitter","Splits":[{"Service":"db"}]`:                                 true,
		`"service-splitter","Splits":[{"Service":"api"}]`:                                false,
		`"service-splitter","Splits":[{"Service":"db","ServiceSubset":"v1"}]`:            false,
		`"ingress-gateway","Listeners":[{"Protocol":"tcp","Services":[{"Name":"db"}]}]`:  true,
		`"ingress-gateway","Listeners":[{"Protocol":"tcp","Services":[{"Name":"web"}]}]`: false,
	} {
		var r routing
		if err := json.Unmarshal([]byte(base+entry+"}]"), &r); err != nil || r.valid() != want {
			t.Errorf("%s: want valid %t; error %v", entry, want, err)
		}
	}
}
