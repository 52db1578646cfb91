package dns

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/healthtag"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/lib/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// The rules for DNS without a leader. docs/design/dns.md gives their reasons.

const (
	// catchUpTime is how long the reports outlast an outage, so that the leader can mark the failed nodes, and the replica can follow.
	catchUpTime = time.Minute
	// newsTime is how long a new leader or a write may take to reach all servers.
	newsTime = 2 * time.Second

	// One round pings at most pingedFailures failed members, and pingedWitnesses live ones.
	pingedFailures, pingedWitnesses = 32, 8
	// pingRetry is the delay after a round that has left some failures unconfirmed.
	pingRetry = time.Second
)

// report is what gossip says about a node that may look healthier in the catalog.
type report struct {
	status  messages.MemberStatus // failed, left or empty
	tag     string                // the tag health
	earlier []earlierTag          // they still apply
}

// machine identifies a member without its node ID.
type machine struct {
	name string
	addr netip.Addr
}

// earlierTag is a tag that its agent has replaced. Either the check has recovered, or the agent has reached a leader.
type earlierTag struct {
	tag   string
	until time.Time
}

func (r report) isEmpty() bool { return r.status == "" && r.tag == "" && len(r.earlier) == 0 }

func (r report) equal(other report) bool {
	return r.status == other.status && r.tag == other.tag && slices.Equal(r.earlier, other.earlier)
}

// withTag returns the report after its member has advertised a tag. Like the leader, it keeps the instances of a failed member out of
// DNS until that has confirmed its checks, and ignores an ordinary restart.
func (r report) withTag(tag string, mayAdd bool, now time.Time) report {
	switch {
	case tag == healthtag.Starting && r.status != "":
		tag, mayAdd = healthtag.AllCritical, true
	case tag == healthtag.Starting, tag == r.tag:
		return r
	}
	if r.tag != "" && r.tag != tag {
		r.earlier = append(slices.Clip(r.earlier), earlierTag{r.tag, now})
	}
	r.tag = ""
	if mayAdd {
		r.tag = tag
	}
	return r
}

// healthRule says which reports make a lookup omit an instance.
type healthRule struct {
	onlyPassing    bool
	ignoresFailure bool // the prepared query ignores the check serfHealth
	ignoresTags    bool // it ignores other checks, and a tag does not say which check has failed
}

func queryRule(found *wire.PreparedQueryExecuteResponse) healthRule {
	return healthRule{onlyPassing: found.OnlyPassing, ignoresFailure: found.IgnoresSerfHealth, ignoresTags: found.IgnoresOtherChecks}
}

func (h healthRule) omits(r report, serviceID string) bool {
	return r.status == messages.MemberLeft || r.status == messages.MemberFailed && !h.ignoresFailure || h.rejects(r.tag, serviceID) ||
		slices.ContainsFunc(r.earlier, func(e earlierTag) bool { return h.rejects(e.tag, serviceID) })
}

func (h healthRule) rejects(tag, serviceID string) bool {
	if h.ignoresTags {
		return false
	}
	worst := wire.HealthWarning
	if h.onlyPassing {
		worst = wire.HealthPassing
	}
	return healthtag.Worse(healthtag.Status(tag, ""), worst) ||
		serviceID != wire.ConsulServiceID && healthtag.Worse(healthtag.Status(tag, serviceID), worst) // the leader registers that service
}

// reports maps folded node IDs to their reports. A published map is immutable.
type reports map[string]report

// filter returns a copy of instances without the ones that the rule omits.
func (all reports) filter(instances []*wire.CheckServiceNode, rule healthRule) []*wire.CheckServiceNode {
	return slices.DeleteFunc(slices.Clone(instances), func(inst *wire.CheckServiceNode) bool {
		r, ok := all[identity.Fold(inst.Node.ID)]
		return ok && inst.Node.PeerName == "" && rule.omits(r, inst.Service.ID)
	})
}

// count returns how many instances the reports remove from lookups of whole services.
func (all reports) count(view *state.View, onlyPassing bool) (omitted int) {
	services := map[string]bool{}
	for id := range all {
		if _, found := view.NodeServices(nil, id); found != nil {
			for _, s := range found.Services {
				services[identity.Fold(s.Service)] = true
			}
		}
	}
	for name := range services {
		_, registered := view.CheckServiceNodes(nil, name)
		instances := healthy(registered, onlyPassing)
		if rest := all.filter(instances, healthRule{onlyPassing: onlyPassing}); len(rest) > 0 {
			omitted += len(instances) - len(rest)
		}
	}
	return omitted
}

// outage derives the reports from gossip.
type outage struct {
	leaderless bool
	checked    time.Time // when the latest check began that found no leader, or else the first one that found one
	reports    reports

	unconfirmed map[string]string  // the names of failed members without a report of that, by folded node ID
	machines    map[string]machine // where each node has run during the outage, by folded node ID
	pingAfter   time.Time
}

func (o *outage) leaderChecked(msg *messages.LeaderChecked) {
	if o.leaderless || !msg.Found {
		o.leaderless, o.checked = !msg.Found, msg.Began
	}
}

// isOver reports whether DNS follows the catalog alone.
func (o *outage) isOver(now time.Time) bool {
	return !o.leaderless && (len(o.reports) == 0 || now.Sub(o.checked) >= catchUpTime)
}

func (o *outage) clear() { o.reports, o.unconfirmed, o.machines = nil, nil, nil }

// update applies the members' states. With a leader, it only removes reports. current means that this agent's catalog is up to date.
func (o *outage) update(members []messages.Member, current bool, now time.Time) {
	next := reports{}
	maps.Copy(next, o.reports) // they outlast a reaped member
	if o.unconfirmed == nil || !o.leaderless {
		o.unconfirmed = map[string]string{}
	}
	if o.machines == nil {
		o.machines = map[string]machine{}
	}
	for id, m := range o.byNodeID(members) {
		r := next[id]
		delete(o.unconfirmed, id)
		if o.leaderless {
			o.machines[id] = machine{m.Name, m.Addr}
		}
		switch {
		case m.Status == messages.MemberAlive:
			r = r.withTag(m.Tags[healthtag.Name], o.leaderless, now)
			r.status = ""
		case !o.leaderless:
		case m.Status == messages.MemberLeft:
			r.status = m.Status
		case m.Status == messages.MemberFailed && r.status == "":
			o.unconfirmed[id] = m.Name
		}
		if !r.isEmpty() || !next[id].isEmpty() {
			next[id] = r
		}
	}
	settled := o.settled(current, now)
	for id, r := range next {
		r.earlier = slices.DeleteFunc(slices.Clone(r.earlier), func(e earlierTag) bool { return e.until.Add(newsTime).Before(settled) })
		next[id] = r
		if r.isEmpty() {
			delete(next, id)
		}
	}
	o.reports = next
}

// settled returns the time up to which this agent's catalog has every write: there was no leader then, or the catalog is up to date.
func (o *outage) settled(current bool, now time.Time) time.Time {
	switch {
	case o.leaderless:
		return o.checked
	case current:
		return now
	default:
		return time.Time{}
	}
}

// byNodeID indexes members by their folded node IDs. A renamed agent is also listed under its former name, so a live member wins. An
// agent that has returned with a new node ID also stands for its old one, which the catalog still has.
func (o *outage) byNodeID(members []messages.Member) map[string]*messages.Member {
	byID, byMachine := make(map[string]*messages.Member, len(members)), make(map[machine]*messages.Member, len(members))
	for i := range members {
		m := &members[i]
		byMachine[machine{m.Name, m.Addr}] = m
		if id := identity.Fold(m.Tags["id"]); id != "" && (byID[id] == nil || m.Status == messages.MemberAlive) {
			byID[id] = m
		}
	}
	for id, at := range o.machines {
		if byID[id] == nil && byMachine[at] != nil {
			byID[id] = byMachine[at]
		}
	}
	return byID
}

// pingRound tests failures before they take effect. A member that was cut off spreads false ones when it returns, and this agent may be
// cut off itself.
type pingRound struct {
	failed    map[string]string // all unconfirmed failures: the member's name by node ID
	sample    []string          // the names that are pinged
	witnesses []string
}

// nextPings returns the round that is due, if any. shuffle is rand.Shuffle.
func (o *outage) nextPings(pool *messages.PoolView, now time.Time, shuffle func(n int, swap func(i, j int))) (r pingRound, due bool) {
	if len(o.unconfirmed) == 0 || now.Before(o.pingAfter) {
		return r, false
	}
	r.failed = maps.Clone(o.unconfirmed)
	for _, m := range pool.Members {
		if m.Status == messages.MemberAlive && m.Name != pool.Local {
			r.witnesses = append(r.witnesses, m.Name)
		}
	}
	sample := func(names []string, limit int) []string {
		shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		return names[:min(len(names), limit)]
	}
	r.sample, r.witnesses = sample(slices.Collect(maps.Values(r.failed)), pingedFailures), sample(r.witnesses, pingedWitnesses)
	return r, len(r.witnesses) > 0
}

// confirmed pings twice, and returns the node IDs of the members that have really failed. If the whole sample is silent, it stands for
// the other failures. reach is messages.PoolView.Reach.
func (r pingRound) confirmed(reach func([]string) []string) (ids []string) {
	silent := r.sample
	for range 2 {
		reached := reach(slices.Concat(silent, r.witnesses))
		if !slices.ContainsFunc(r.witnesses, func(name string) bool { return slices.Contains(reached, name) }) {
			return nil
		}
		silent = slices.DeleteFunc(slices.Clone(silent), func(name string) bool { return slices.Contains(reached, name) })
	}
	for id, name := range r.failed {
		if len(silent) == len(r.sample) || slices.Contains(silent, name) {
			ids = append(ids, id)
		}
	}
	return ids
}

// pinged records the confirmed failures, except those of members that have returned meanwhile.
func (o *outage) pinged(r pingRound, confirmed []string, now time.Time) {
	if len(confirmed) < len(r.failed) {
		o.pingAfter = now.Add(pingRetry)
	}
	next := reports{}
	maps.Copy(next, o.reports)
	for _, id := range confirmed {
		if o.unconfirmed[id] != "" {
			failure := next[id]
			failure.status = messages.MemberFailed
			next[id] = failure
			delete(o.unconfirmed, id)
		}
	}
	o.reports = next
}
