package histories

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/model"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// restTime is how long gossip and DNS must stay correct without a leader. A response may be right only because the agent has not yet
// reacted to an event.
const restTime = 2 * time.Second

// checkAtRest waits until each working agent's members and DNS responses match the model.
func (r *run) checkAtRest() (v *violation) {
	if !r.story.Shape.ExactDNS || !r.model.MustRest() {
		return nil
	}
	timeout, hold := agenttest.Patience, restTime
	if r.model.MayLead() {
		timeout, hold = agreementTimeout, 0
		for name, m := range r.machines {
			m.catalogIP = r.ip(name)
		}
	}
	var wrong *violation // the last one
	since := time.Now()
	rests := poll(pollInterval, timeout, func() bool {
		if v = cmp.Or(r.checkAlive(), r.checkApart()); v != nil { // waiting cannot repair these
			return true
		}
		now := cmp.Or(violated(exactDNS, r.onWorking(r.returnsInstances)), violated(knowsPool, r.onWorking(r.listsOwnCluster)),
			violated(knowsPool, r.neighbourIsWhole()))
		if now == nil {
			return time.Since(since) >= hold
		}
		if wrong == nil || now.err.Error() != wrong.err.Error() {
			r.journal.note("not at rest: %v", now.err)
		}
		wrong, since = now, time.Now()
		return false
	})
	if !rests {
		return wrong
	}
	r.model.Rested()
	return v
}

// onWorking returns the first error of a condition on the working agents.
func (r *run) onWorking(holds func(*process) error) error {
	return firstFailure([]func(*process) error{holds}, r.working(anyNode))
}

// listsOwnCluster compares an agent's live members with the model. A former name or address is wrong, as is the second cluster's server.
func (r *run) listsOwnCluster(p *process) error {
	want := map[string]model.Verdict{}
	for _, n := range r.model.Nodes {
		want[r.nodeName(n.Name)+" at "+r.ip(n.Name)] = r.model.Alive(r.model.Node(story.Name(p.Name)), n)
	}
	return listsMembers(p, want)
}

// neighbourIsWhole returns an error unless the second cluster's server and the rebuilt machines list exactly each other as alive.
func (r *run) neighbourIsWhole() (err error) {
	var agents []*process
	want := map[string]model.Verdict{}
	for name, m := range r.machines {
		if name != story.Neighbour {
			m = m.rebuilt
		}
		if m != nil {
			agents, want[m.nodeName()+" at "+r.ip(name)] = append(agents, m.process), model.Included
		}
	}
	for _, p := range agents {
		err = cmp.Or(err, listsMembers(p, want))
	}
	return err
}

func listsMembers(p *process, want map[string]model.Verdict) error {
	members, err := get[[]api.AgentMember](p, "agent/members")
	if err != nil {
		return err
	}
	var alive []string
	for _, m := range members {
		if m.Status == agenttest.Alive {
			alive = append(alive, m.Name+" at "+m.Addr)
		}
	}
	return compare("the live members of "+p.Name, alive, want)
}

// returnsInstances compares an agent's service lookup with the model.
func (r *run) returnsInstances(p *process) error {
	reply, err := p.query("tcp", "web.service.consul.")
	if err != nil {
		return err
	}
	lookup := r.model.LookupAt(r.model.Node(story.Name(p.Name)))
	switch failed := reply.Rcode == dns.RcodeServerFailure; {
	case failed && lookup.MayFail:
		return nil
	case failed || lookup.MustFail:
		return fmt.Errorf("%s responds with %s %v; want SERVFAIL: %t", p.Name, dns.RcodeToString[reply.Rcode], reply.Answer, lookup.MustFail)
	}
	want, owners := map[string]model.Verdict{}, map[string]story.Name{}
	for name, verdict := range lookup.Instances {
		ip := r.machines[name].catalogIP
		want[fmt.Sprint(name, " at ", ip)], owners[ip], owners[r.ip(name)] = verdict, name, name
		if verdict == model.Either { // the catalog may have either address
			want[fmt.Sprint(name, " at ", r.ip(name))] = verdict
		}
	}
	var returned []string
	for _, record := range reply.Answer {
		ip := dns.Field(record, 1)
		returned = append(returned, fmt.Sprint(cmp.Or(owners[ip], "an instance"), " at ", ip))
	}
	return compare("the instances that "+p.Name+" returns", returned, want)
}

// compare returns an error if a list contradicts a verdict, or has an element without one.
func compare(subject string, list []string, want map[string]model.Verdict) error {
	var wrong []string
	for element, verdict := range want {
		if verdict == model.Included && !slices.Contains(list, element) {
			wrong = append(wrong, "lack "+element)
		}
	}
	for _, element := range list {
		if verdict, known := want[element]; !known || verdict == model.Omitted {
			wrong = append(wrong, "include "+element)
		}
	}
	if len(wrong) > 0 {
		slices.Sort(wrong)
		return fmt.Errorf("%s %s", subject, strings.Join(wrong, ", and "))
	}
	return nil
}
