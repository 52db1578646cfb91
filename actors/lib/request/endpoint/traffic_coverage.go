package endpoint

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/trafficrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// maxSilent is the number of proxies that telemetry.Coverage.Silent lists.
const maxSilent = 5

// ProxyCache holds the catalog's proxies and gateways until one of them changes. The zero value is ready for concurrent use.
type ProxyCache struct{ latest atomic.Pointer[proxyList] }

type proxyList struct {
	store    <-chan struct{} // changes with a restore
	index    uint64
	services []proxiedService // sorted by name
	position map[string]int   // in services, by folded name
}

type proxiedService struct {
	name, folded string // folded is in lower case
	proxies      []registeredProxy
}

type registeredProxy struct {
	key        trafficrpc.Proxy
	node, name string
}

func (c *ProxyCache) list(view *state.View) *proxyList {
	index := view.LastChange(state.ProxyInstances, "")
	if list := c.latest.Load(); list != nil && list.index == index && list.store == view.Abandoned() {
		return list
	}
	var all []proxiedService
	position := map[string]int{}
	view.EachService(nil, nil, func(node string, s *wire.NodeService) {
		if s.Kind == wire.ServiceKindTypical || s.Kind == wire.ServiceKindMeshGateway { // mesh gateways measure nothing
			return
		}
		folded := identity.Fold(s.RepresentedService())
		i, known := position[folded]
		if !known {
			i, position[folded] = len(all), len(all)
			all = append(all, proxiedService{name: s.RepresentedService(), folded: folded})
		}
		all[i].proxies = append(all[i].proxies, registeredProxy{proxyKey(node, s), node, s.Service})
	})
	slices.SortFunc(all, byServiceName)
	for i, s := range all {
		position[s.folded] = i
	}
	list := &proxyList{view.Abandoned(), index, all, position}
	c.latest.Store(list)
	return list
}

// only returns the services with these folded names, sorted by name.
func (l *proxyList) only(names map[string]bool) (found []proxiedService) {
	for name := range names {
		if i, ok := l.position[name]; ok {
			found = append(found, l.services[i])
		}
	}
	slices.SortFunc(found, byServiceName)
	return found
}

func byServiceName(a, b proxiedService) int { return cmp.Compare(a.name, b.name) }

// allReport returns the function for trafficrpc.Reader.AllReport. It checks each service once.
func (c *ProxyCache) allReport(view *state.View, figures trafficrpc.Snapshot) func(service string) bool {
	services, checked := c.list(view).services, map[string]bool{}
	silent := func(p registeredProxy) bool { return !figures.Reports(p.key) }
	return func(service string) bool {
		all, known := checked[service]
		if !known {
			i, found := slices.BinarySearchFunc(services, service, func(s proxiedService, name string) int { return cmp.Compare(s.name, name) })
			all = found && !slices.ContainsFunc(services[i].proxies, silent)
			checked[service] = all
		}
		return all
	}
}

// AddCoverage compares the proxies in the catalog with those that report. A reply for one service covers that service, the ends of its
// pairs, and every service with a silent proxy, because such a proxy may be a caller that the pairs lack. With args.Involved, it has
// only the first of these that the caller may read, unless a caller with restricted access asks for the series.
func (c *ProxyCache) AddCoverage(env *Env, figures trafficrpc.Snapshot, args *trafficrpc.Query, reply *trafficrpc.Response) {
	service, list := args.Service, c.list(env.View)
	involved := map[string]bool{identity.Fold(service): true}
	if service != "" {
		for _, p := range reply.Summary.Pairs {
			involved[identity.Fold(p.Caller.Name)], involved[identity.Fold(p.Callee.Name)] = true, true
		}
	}
	silent := func(p registeredProxy) bool { return !figures.Reports(p.key) }
	services := list.services
	if args.Involved && (!args.Series || env.readsCatalog()) { // the page with the series says whether ACLs hide any silent proxy
		for _, s := range services { // one silent proxy shows that the pairs may lack a caller
			if slices.ContainsFunc(s.proxies, silent) {
				if involved[s.folded] = true; env.allows(acl.ServiceRead(s.name)) {
					break
				}
			}
		}
		services = list.only(involved)
	}
	for _, s := range services {
		switch {
		case service != "" && !involved[s.folded] && !slices.ContainsFunc(s.proxies, silent):
		case !env.allows(acl.ServiceRead(s.name)):
			env.noteFiltered(&reply.QueryMeta, 1)
		default:
			reply.Summary.Coverage = append(reply.Summary.Coverage, s.coverage(env, figures, &reply.QueryMeta))
		}
	}
}

func (s proxiedService) coverage(env *Env, figures trafficrpc.Snapshot, meta *wire.QueryMeta) telemetry.Coverage {
	c := telemetry.Coverage{Service: s.name, Proxies: len(s.proxies)}
	for _, p := range s.proxies {
		switch {
		case figures.Reports(p.key):
			c.Reporting++
			c.Since = figures.ReportingSince(s.name)
		case !env.allows(acl.NodeRead(p.node)) || !env.allows(acl.ServiceRead(p.name)):
			env.noteFiltered(meta, 1)
		case len(c.Silent) < maxSilent:
			c.Silent = append(c.Silent, p.node+"/"+p.key.ID)
		}
	}
	return c
}
