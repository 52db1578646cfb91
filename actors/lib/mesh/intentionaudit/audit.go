package intentionaudit

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/telemetry/display"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	allow = string(api.IntentionActionAllow)
	deny  = string(api.IntentionActionDeny)
)

// auditor holds the input of an audit, indexed.
type auditor struct {
	Input
	rules
	coverage
	evidence
	chains
	report *Report
	seen   map[Connection]*observation
	used   map[*wire.Intention]bool

	working map[call]bool
	needs   map[Connection]need
	inPeers map[string]bool // the needed connections whose destination is in a cluster peer
}

// observation merges the pairs that differ only in their datacenters.
type observation struct {
	lastSeen, lastAllowed time.Time
	confirmed             bool   // the destination's proxies reported allowed traffic
	works                 bool   // one of the pairs justifies an intention
	doubt                 string // otherwise, the reason why not
}

// Run audits one datacenter.
func Run(in Input) *Report {
	a := &auditor{Input: in, rules: newRules(in.Intentions), coverage: newCoverage(in), evidence: newEvidence(in), used: map[*wire.Intention]bool{}}
	a.report = &Report{Since: in.Traffic.Since, Now: in.Traffic.Now, DefaultPolicy: deny, Coverage: in.Traffic.Coverage, Warnings: warnings(in)}
	if in.Mesh.DefaultAllow {
		a.report.DefaultPolicy = allow
	}
	for _, c := range in.Traffic.Coverage {
		a.report.Proxies += c.Proxies
		a.report.Reporting += c.Reporting
	}
	a.chains, a.working, a.needs, a.inPeers = newChains(in.Routing, a.registered), map[call]bool{}, map[Connection]need{}, map[string]bool{}
	a.observe()
	a.followChains()
	for c, o := range a.seen {
		if o.works || !a.allowedNow(c) || a.needs[c].certainty < inferred { // a target that is down is still needed for failback
			delete(a.needs, c)
			a.classify(c, o)
		}
	}
	for c, n := range a.needs {
		a.classifyNeed(c, n)
	}
	a.findIdle()
	a.findUnused()
	r := a.report
	r.Warnings = append(r.Warnings, a.routingWarnings()...)
	for _, list := range []*[]Finding{&r.Missing, &r.Review, &r.Denied, &r.Idle, &r.Unused, &r.NoData} {
		slices.SortFunc(*list, func(a, b Finding) int { return compare(a.Connection, b.Connection) })
		*list = append([]Finding{}, slices.Compact(*list)...) // an empty list is [] in JSON
	}
	return r
}

func compare(a, b Connection) int {
	return cmp.Or(cmp.Compare(a.Destination, b.Destination), cmp.Compare(a.SourcePeer, b.SourcePeer), cmp.Compare(a.Source, b.Source))
}

// observe collects the connections to which this cluster's intentions apply.
func (a *auditor) observe() {
	a.seen = make(map[Connection]*observation, len(a.Traffic.Pairs))
	for _, p := range a.Traffic.Pairs {
		if p.Caller.Datacenter == "" || p.Caller.Peer != "" {
			a.observeCall(p)
		}
		byCallee := p.Source == telemetry.SourceCallee || p.Source == telemetry.SourceBoth
		if p.Callee.Peer != "" || a.isGateway(p.Callee) || a.forwards(p.Caller) && !byCallee {
			continue
		}
		c := Connection{Source: p.Caller.Name, SourcePeer: p.Caller.Peer, Destination: p.Callee.Name}
		if a.seen[c] == nil {
			a.seen[c] = new(observation)
		}
		o := a.seen[c]
		doubt := a.doubt(p)
		if neverArrived(p) {
			p.LastAllowed = p.LastSeen // nothing has denied it
		}
		o.works, o.doubt = o.works || doubt == "" && !p.LastAllowed.IsZero(), cmp.Or(o.doubt, doubt)
		o.lastSeen, o.lastAllowed = later(o.lastSeen, p.LastSeen), later(o.lastAllowed, p.LastAllowed)
		o.confirmed = o.confirmed || display.MeasuredByCallee(p)
	}
}

// observeCall records a pair as evidence that its caller uses a discovery chain, if the pair works and is still allowed.
func (a *auditor) observeCall(p telemetry.Pair) {
	c := call{identity.Service{Name: p.Caller.Name, Peer: p.Caller.Peer}, identity.Service{Name: p.Callee.Name, Peer: p.Callee.Peer}}
	if !a.forwards(p.Caller) && !p.LastAllowed.IsZero() && a.doubt(p) == "" && (c.to.Peer != "" || a.allowedNow(between(c.from, c.to.Name))) {
		a.working[c] = true
	}
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// classify adds a seen connection to the list that it belongs in.
func (a *auditor) classify(c Connection, o *observation) {
	r, d := a.report, a.decide(c)
	add := func(list *[]Finding, note string) {
		*list = append(*list, Finding{Connection: c, LastSeen: o.lastSeen, Note: note})
	}
	if err := checkNames(c); err != nil {
		a.used[d.By] = true // a wildcard intention may allow it
		add(&r.Review, err.Error())
		return
	}
	a.used[d.By] = a.used[d.By] || !o.lastAllowed.IsZero() || d.PerRequest()
	switch conflict := a.conflict(c); {
	case d.By == nil && !a.Mesh.DefaultAllow:
		add(&r.Denied, "by the default policy")
	case d.By != nil && !d.AllowsSome():
		add(&r.Denied, "by "+d.By.String())
	case o.lastAllowed.IsZero() && !d.PerRequest(): // Envoy reports only the denials among a caller's requests
		add(&r.Denied, "all of its traffic was denied")
	case d.By != nil && a.leavesOpen(c, d.By):
		add(&r.Review, fallThroughNote(d.By))
	case d.By != nil && !isCatchAll(d.By):
		r.Covered++
	case conflict != nil:
		add(&r.Review, conflict.Error())
	case !o.works:
		add(&r.Review, o.doubt)
	case o.confirmed:
		r.Missing = append(r.Missing, Finding{Connection: c, LastSeen: o.lastAllowed})
	default:
		r.Missing = append(r.Missing, Finding{Connection: c, LastSeen: o.lastAllowed, CallerOnly: true, Note: "reported only by the caller"})
	}
}

// findIdle lists the targets that default deny would block, of the upstreams whose use was not seen.
func (a *auditor) findIdle() {
	for _, s := range a.Mesh.Services {
		if a.forwards(telemetry.Service{Name: s.Name}) {
			continue
		}
		targets := map[string]string{}
		for _, call := range s.Calls {
			if name := dialedName(call); a.byName[identity.KeyOf(name)] != nil {
				maps.Copy(targets, a.localTargets(name))
			} else if call.Peer == "" && !call.Query {
				targets[call.To] = ""
			}
			if name := dialedName(call); call.NamedPort && a.registered[name] {
				targets[name] = "an upstream names one of its ports"
			}
		}
		for target, why := range targets {
			c := Connection{Source: s.Name, Destination: target}
			if by := a.decide(c).By; a.seen[c] != nil || a.needs[c].certainty != 0 || by != nil && !isCatchAll(by) {
				continue
			}
			note := "not measured"
			if _, ok := a.measuredSince(c); ok {
				note = "no traffic"
			}
			if why != "" {
				note += "; " + why
			}
			a.report.Idle = append(a.report.Idle, Finding{Connection: c, Note: note})
		}
	}
}

// findUnused lists the intentions that can allow traffic, but did not decide any.
func (a *auditor) findUnused() {
	r := a.report
	for _, i := range a.Intentions {
		r.WildcardDeny = r.WildcardDeny || isCatchAll(i) && i.Action == api.IntentionActionDeny
		if a.used[i] || i.Action == api.IntentionActionDeny {
			continue
		}
		c := Connection{Source: i.SourceName, SourcePeer: i.SourcePeer, Destination: i.DestinationName}
		if since, ok := a.measuredSince(c); ok {
			r.Unused = append(r.Unused, Finding{Connection: c, Note: "not used in " + duration(r.Now.Sub(since))})
		} else {
			r.NoData = append(r.NoData, Finding{Connection: c, Note: "not measured"})
		}
	}
}

// isCatchAll reports whether an intention is "* => *", which acts as a default policy for local services.
func isCatchAll(i *wire.Intention) bool {
	return i.Source() == wire.IntentionSource{Name: wire.WildcardName} && i.DestinationName == wire.WildcardName
}

// leavesOpen reports whether default deny would block more of a connection's requests: some match no permission of its L7 intention,
// and no later intention denies them all.
func (a *auditor) leavesOpen(c Connection, by *wire.Intention) bool {
	if !a.Mesh.DefaultAllow || !mesh.FallsThrough(by) {
		return false
	}
	next := mesh.NewPolicy(mesh.Matching(a.Intentions, c.From(), c.Destination), mesh.Settings{}).Rule(c.From()).Fallback()
	return next == nil || next.Action != api.IntentionActionDeny
}

func fallThroughNote(i *wire.Intention) string {
	return fmt.Sprintf("default deny would block the requests that match no permission of %s; add a final permission with PathPrefix = \"/\"", i)
}

// plainName matches the names that Write accepts. Proxies choose the names in their reports, so this excludes wildcards, the
// separators of "peer:PEER/SERVICE", and characters that could disguise one name as another.
var plainName = regexp.MustCompile(`^\w[\w.-]*$`)

func checkNames(c Connection) error {
	switch {
	case c.Source == "":
		return errors.New("the caller was not identified, so no intention can name it")
	case !plainName.MatchString(c.Source), !plainName.MatchString(c.Destination), c.SourcePeer != "" && !plainName.MatchString(c.SourcePeer):
		return errors.New("a name contains unusual characters; if the service is real, create its intention yourself")
	}
	return nil
}

// rules evaluates intentions for both Run and Write, so that they agree on what can be allowed.
type rules struct {
	decisions *mesh.Decisions
	entries   map[identity.Key]*wire.Intention // any one intention of each config entry, by its destination
}

func newRules(all []*wire.Intention) rules {
	r := rules{mesh.NewDecisions(all, true), map[identity.Key]*wire.Intention{}}
	for _, i := range all {
		r.entries[identity.KeyOf(i.DestinationName)] = i
	}
	return r
}

func (r rules) decide(c Connection) mesh.Decision { return r.decisions.Decide(c.From(), c.Destination) }

// conflict returns an error if an allow intention for a connection would override a restriction, or would not allow all its traffic.
func (r rules) conflict(c Connection) error {
	d, entry := r.decide(c), r.entries[identity.KeyOf(c.Destination)]
	switch {
	case d.By != nil && !d.Allowed && d.By.Action == api.IntentionActionAllow:
		return fmt.Errorf("an allow intention would override the JWT requirement of %s", d.By)
	case d.By != nil && !d.Allowed:
		return fmt.Errorf("an allow intention would override %s", d.By)
	case entry != nil && entry.DestinationName != c.Destination:
		return fmt.Errorf("the config entry for %s is named %s, in a different letter case", c.Destination, entry.DestinationName)
	case entry != nil && entry.JWT != nil:
		return fmt.Errorf("the intentions for %s require a JWT, so a new one would deny callers that send none", c.Destination)
	}
	return nil
}
