package intentionaudit

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/mesh/discoverychain"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// ReadRouting returns the config entries for Input.Routing. read decodes the HTTP API's response for a path.
func ReadRouting(read func(path string, into any) error) (all []wire.ConfigEntry, err error) {
	err = cmp.Or(
		readKind[*api.ServiceRouterConfigEntry](read, api.ServiceRouter, &all),
		readKind[*api.ServiceSplitterConfigEntry](read, api.ServiceSplitter, &all),
		readKind[*api.ServiceResolverConfigEntry](read, api.ServiceResolver, &all),
	)
	return all, err
}

func readKind[E wire.ConfigEntry](read func(path string, into any) error, kind string, all *[]wire.ConfigEntry) error {
	var entries []E
	if err := read("/v1/config/"+kind, &entries); err != nil {
		return fmt.Errorf("cannot list the %s config entries: %w", kind, err)
	}
	for _, e := range entries {
		*all = append(*all, e)
	}
	return nil
}

// role says when a target receives traffic. A target with several roles has the highest.
type role int

const (
	zeroWeight role = iota + 1
	failover
	primary
)

// String returns the role as the notes of a Report name it.
func (r role) String() string {
	return [...]string{zeroWeight: "zero-weight target", failover: "failover target", primary: "target"}[r]
}

// chain is a compiled discovery chain, reduced to what intentions distinguish: it has no subsets and no datacenters.
type chain struct {
	name    string
	targets map[identity.Service]role
	entries []wire.ConfigEntry // the entries that it was compiled from
}

// explain says why a service is a target, and names the config entries that make it one.
func (c *chain) explain(target identity.Service) string {
	return fmt.Sprintf("%s of %s (%s)", c.targets[target], c.name, c.entriesFor(target))
}

// entriesFor lists the chain's own entries, and any others that name a target.
func (c *chain) entriesFor(target identity.Service) string {
	var names []string
	isTarget := func(name string) bool { return identity.Equal(name, target.Name) }
	for _, e := range c.entries {
		if identity.Equal(e.GetName(), c.name) || slices.ContainsFunc(configentry.Targets(e), isTarget) {
			names = append(names, e.GetKind()+"/"+e.GetName())
		}
	}
	return strings.Join(names, ", ")
}

// chains holds the discovery chains of all names that have a router, splitter or resolver.
type chains struct {
	byName   map[identity.Key]*chain
	byTarget map[identity.Service][]*chain // without zero-weight targets
	invalid  []string                      // a warning for each chain that does not compile
}

// chainCompiler holds the input for chains.
type chainCompiler struct {
	entries   map[string]wire.ConfigEntry // by entryKey
	spellings map[identity.Key]string     // of the registered services, because intentions are case-sensitive
}

func entryKey(kind, name string) string { return kind + "/" + identity.Fold(name) }

func newChains(routing []wire.ConfigEntry, registered map[string]bool) chains {
	all := chains{byName: map[identity.Key]*chain{}, byTarget: map[identity.Service][]*chain{}}
	compiler, names := chainCompiler{map[string]wire.ConfigEntry{}, map[identity.Key]string{}}, map[string]bool{}
	for name := range registered {
		compiler.spellings[identity.KeyOf(name)] = name
	}
	for _, e := range routing {
		compiler.entries[entryKey(e.GetKind(), e.GetName())] = e
		names[compiler.spell(identity.Local(e.GetName())).Name] = true
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		full, err := compiler.compile(name, "")
		if err != nil {
			all.invalid = append(all.invalid, fmt.Sprintf("The targets of %s are unknown, because its config entries are invalid or hidden by ACLs: %s.", name, err))
			continue
		}
		all.byName[identity.KeyOf(name)] = full
		all.index(full, nil)
		if direct, err := compiler.compile(name, "tcp"); err == nil { // an upstream with this protocol bypasses routers and splitters
			all.index(direct, full.targets)
		}
	}
	return all
}

func (all chains) index(c *chain, except map[identity.Service]role) {
	for target, r := range c.targets {
		if r > zeroWeight && except[target] <= zeroWeight {
			all.byTarget[target] = append(all.byTarget[target], c)
		}
	}
}

func (cc chainCompiler) spell(s identity.Service) identity.Service {
	s.Name = cmp.Or(cc.spellings[s.Key()], s.Name)
	return s
}

func (cc chainCompiler) compile(name, protocol string) (*chain, error) {
	c := &chain{name: name, targets: map[identity.Service]role{}}
	compiled, err := discoverychain.Compile(func(kind, name string) wire.ConfigEntry {
		if kind == api.ProxyDefaults {
			return discoverychain.AllHTTP
		}
		e := cc.entries[entryKey(kind, name)]
		if e != nil && !slices.Contains(c.entries, e) {
			c.entries = append(c.entries, e)
		}
		return e
	}, discoverychain.Request{Service: name, Overrides: discoverychain.Overrides{Protocol: protocol}})
	if err != nil {
		return nil, err
	}
	cc.addTargets(c, compiled, compiled.StartNode, primary)
	return c, nil
}

// addTargets adds the targets that a node leads to, with at most the given role.
func (cc chainCompiler) addTargets(c *chain, compiled *wire.DiscoveryChain, nodeName string, limit role) {
	node := compiled.Nodes[nodeName]
	for _, route := range node.Routes {
		cc.addTargets(c, compiled, route.NextNode, limit)
		if matchesAll(route.Definition.Match) {
			break
		}
	}
	for _, split := range node.Splits {
		if split.Weight > 0 {
			cc.addTargets(c, compiled, split.NextNode, limit)
		} else {
			cc.addTargets(c, compiled, split.NextNode, zeroWeight)
		}
	}
	if node.Resolver == nil {
		return
	}
	add := func(id string, r role) {
		s := cc.spell(identity.Service{Name: compiled.Targets[id].Service, Peer: compiled.Targets[id].Peer})
		c.targets[s] = max(c.targets[s], min(r, limit))
	}
	add(node.Resolver.Target, primary)
	if f := node.Resolver.Failover; f != nil {
		for _, id := range f.Targets {
			add(id, failover)
		}
	}
}

// matchesAll reports whether a route makes the routes after it unreachable.
func matchesAll(m *api.ServiceRouteMatch) bool {
	if m == nil || m.HTTP == nil {
		return true
	}
	h := m.HTTP
	return (h.PathPrefix == "" || h.PathPrefix == "/") && h.PathExact+h.PathRegex == "" && len(h.Header)+len(h.QueryParam)+len(h.Methods) == 0
}

// onlyRoutes reports whether a router is the only entry with the chain's name.
func (c *chain) onlyRoutes() bool {
	return !slices.ContainsFunc(c.entries, func(e wire.ConfigEntry) bool {
		return e.GetKind() != api.ServiceRouter && identity.Equal(e.GetName(), c.name)
	})
}
