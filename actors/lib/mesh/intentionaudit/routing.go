package intentionaudit

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// The figures name the service that received a call, not the name that the caller dialed. The audit therefore works backwards: a caller
// that reaches one target of a discovery chain that it can dial also needs the chain's other targets.

// call is working traffic from a caller in this datacenter or in a cluster peer.
type call struct{ from, to identity.Service }

// certainty says how sure the audit is that a caller needs a connection.
type certainty int

const (
	dormant  certainty = iota + 1 // not until a weight changes
	doubtful                      // the caller probably does not use the chain
	inferred                      // it may use the chain, or dial the seen target directly
	certain
)

// need is the reason why a connection requires an intention even without traffic.
type need struct {
	certainty
	via, why string
	nameOnly bool // the destination receives no traffic: a transparent proxy only dials its name
}

// dialer describes the names that a caller can dial.
type dialer struct {
	upstreams   map[identity.Key]bool // for a cluster peer, the services exported to it
	transparent bool
}

func (d dialer) declares(name string) bool {
	return d.upstreams[identity.KeyOf(name)] || d.upstreams[identity.KeyOf(wire.WildcardName)]
}

// dialedName returns the name whose discovery chain a configured call uses, or "" if it uses none.
func dialedName(c *wire.MeshCall) string {
	if c.Query || c.Peer != "" && c.Via == "" {
		return ""
	}
	return cmp.Or(c.Via, c.To)
}

func (a *auditor) dialerOf(caller identity.Service) dialer {
	d := dialer{upstreams: map[identity.Key]bool{}}
	if caller.Peer != "" {
		for _, s := range a.Exported.Services {
			for _, consumer := range s.Consumers {
				if consumer.Peer == caller.Peer {
					d.upstreams[identity.KeyOf(s.Name)] = true
				}
			}
		}
	} else if s := a.services[caller.Name]; s != nil {
		d.transparent = s.Transparent && !slices.Contains(a.native, s.Name)
		for _, c := range s.Calls {
			if name := dialedName(c); name != "" && c.Source != wire.MeshCallIntention {
				d.upstreams[identity.KeyOf(name)] = true
			}
		}
	}
	return d
}

// allowedNow reports whether the current intentions and default policy allow some of a connection's traffic.
func (a *auditor) allowedNow(c Connection) bool {
	d := a.decide(c)
	return d.AllowsSome() || d.By == nil && a.Mesh.DefaultAllow
}

func between(from identity.Service, to string) Connection {
	return Connection{Source: from.Name, SourcePeer: from.Peer, Destination: to}
}

// followChains records the needs that follow from the working calls.
func (a *auditor) followChains() {
	dialers := map[identity.Service]dialer{}
	for seen := range a.working {
		for _, c := range a.byTarget[seen.to] {
			if _, known := dialers[seen.from]; !known {
				dialers[seen.from] = a.dialerOf(seen.from)
			}
			a.followChain(seen, dialers[seen.from], c)
		}
	}
}

// followChain records a caller's needs for one chain that leads to a service that it calls.
func (a *auditor) followChain(seen call, d dialer, c *chain) {
	own, name := identity.Local(c.name), between(seen.from, c.name)
	implicit := d.transparent && own != seen.from && a.allowedNow(name) // a transparent proxy gets only the names that intentions allow
	if !implicit && !d.declares(c.name) {
		return
	}
	level, condition := certain, ""
	if seen.to != own && (!d.declares(c.name) || seen.to.Peer == "" && d.declares(seen.to.Name)) {
		level, condition = inferred, fmt.Sprintf(", if %s reaches %s through %s", seen.from, seen.to, c.name)
		if s := a.services[c.name]; s != nil && s.Instances > 0 && s.Warning+s.Critical == 0 {
			level = doubtful // a healthy neighbour has merely named the seen service in its entries
		}
	}
	for target, r := range c.targets {
		n := need{certainty: level, via: c.name, why: c.explain(target) + condition}
		if r == zeroWeight {
			n.certainty = dormant
		}
		switch {
		case a.working[call{seen.from, target}] || a.deadEnd(c, target):
		case target.Peer == "":
			a.require(between(seen.from, target.Name), n)
		case n.certainty >= inferred:
			a.inPeers[fmt.Sprintf("%s => %s", seen.from, target)] = true
		}
	}
	if implicit && (c.targets[own] <= zeroWeight || a.deadEnd(c, own)) {
		why := fmt.Sprintf("a transparent proxy needs it to reach %s through %s (%s)", seen.to, c.name, c.entriesFor(seen.to))
		a.require(name, need{certainty: inferred, via: c.name, why: why, nameOnly: true})
	}
}

// deadEnd reports whether a target exists only because a router's implicit last route leads to its own name, which no service has. In
// a federation, the service may run in another datacenter.
func (a *auditor) deadEnd(c *chain, target identity.Service) bool {
	return target == identity.Local(c.name) && !a.registered[c.name] && c.onlyRoutes() && !a.remote[c.name]
}

// require records a need, unless the connection has a stronger one. The result does not depend on the order of the calls.
func (a *auditor) require(c Connection, n need) {
	if was := a.needs[c]; n.certainty > was.certainty || n.certainty == was.certainty && n.why < was.why {
		a.needs[c] = n
	}
}

// classifyNeed adds a connection without working traffic to the list that it belongs in.
func (a *auditor) classifyNeed(c Connection, n need) {
	r, d := a.report, a.decide(c)
	add := func(list *[]Finding, notes ...string) {
		*list = append(*list, Finding{Connection: c, Via: n.via, Note: strings.Join(append(notes, n.why), "; ")})
	}
	a.used[d.By] = true
	switch obstacle := cmp.Or(checkNames(c), a.conflict(c)); {
	case !a.allowedNow(c) && n.certainty == doubtful:
	case !a.allowedNow(c) && d.By == nil:
		add(&r.Denied, "by the default policy")
	case !a.allowedNow(c):
		add(&r.Denied, "by "+d.By.String())
	case d.By != nil && !n.nameOnly && a.leavesOpen(c, d.By):
		add(&r.Review, fallThroughNote(d.By))
	case d.By != nil && !isCatchAll(d.By):
	case n.certainty == dormant:
		add(&r.Idle)
	case obstacle != nil:
		add(&r.Review, obstacle.Error())
	case n.certainty == doubtful:
		add(&r.Review)
	default:
		add(&r.Missing)
	}
}

// routingWarnings names the chains and targets for which the user must decide.
func (a *auditor) routingWarnings() []string {
	all := slices.Clone(a.invalid)
	warn := func(format string, names []string) {
		if slices.Sort(names); len(names) > 0 {
			all = append(all, fmt.Sprintf(format, strings.Join(slices.Compact(names), ", ")))
		}
	}
	var hidden, proposers []string
	for _, s := range a.Mesh.Services {
		if s.HiddenCalls > 0 {
			hidden = append(hidden, s.Name)
		}
	}
	for _, f := range a.report.Missing {
		if f.Via != "" {
			proposers = append(proposers, f.Via)
		}
	}
	warn("The token cannot read some upstreams of %s.", hidden)
	warn("Cluster peers can reach these services, also after a failover that this audit cannot foresee: %s.", a.exportedTargets())
	warn("These idle targets need an intention in their cluster peer, whose audit cannot see them: %s.", slices.Collect(maps.Keys(a.inPeers)))
	warn("Some missing intentions come from the config entries of %s, not from traffic. A service's owner can name any target there, so check each one.", proposers)
	return all
}

// exportedTargets returns the local services that the exported names lead to.
func (a *auditor) exportedTargets() (names []string) {
	for _, s := range a.Exported.Services {
		names = slices.AppendSeq(names, maps.Keys(a.localTargets(s.Name)))
	}
	return names
}

// localTargets returns the services of this cluster that a name leads to, each with an explanation unless it has that name.
func (a *auditor) localTargets(name string) map[string]string {
	c := a.byName[identity.KeyOf(name)]
	if c == nil {
		return map[string]string{name: ""}
	}
	targets := map[string]string{}
	for target := range c.targets {
		switch {
		case target.Peer != "" || a.deadEnd(c, target):
		case target.Name == c.name:
			targets[target.Name] = ""
		default:
			targets[target.Name] = c.explain(target)
		}
	}
	return targets
}
