package dns

import (
	"slices"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

// trace records which rule removes each instance from a response. It is nil unless the query is being explained.
type trace struct {
	found   wire.CheckServiceNodes
	dropped map[instanceKey]string

	dns, caller acl.Rights
	withheld    bool // the DNS token can read something that the caller cannot
}

// Allows implements acl.Rights. A traced query reads only what both tokens may read, so its result reveals nothing to the caller.
func (t *trace) Allows(right acl.Right) bool {
	dns, caller := t.dns.Allows(right), t.caller.Allows(right)
	t.withheld = t.withheld || dns && !caller
	return dns && caller
}

type instanceKey struct{ node, id string }

func keyOf(inst *wire.CheckServiceNode) instanceKey {
	return instanceKey{inst.Node.Node, inst.Service.ID}
}

func keysOf(all wire.CheckServiceNodes) map[instanceKey]bool {
	keys := make(map[instanceKey]bool, len(all))
	for i := range all {
		keys[keyOf(&all[i])] = true
	}
	return keys
}

// begin records the instances that a lookup starts with.
func (t *trace) begin(found wire.CheckServiceNodes) {
	if t != nil {
		t.found = found
	}
}

// keep returns the instances that a rule has left. It records why the others are missing, unless an earlier rule has removed them.
func (t *trace) keep(rest []*wire.CheckServiceNode, why func(*wire.CheckServiceNode) string) []*wire.CheckServiceNode {
	if t == nil {
		return rest
	}
	kept := make(map[instanceKey]bool, len(rest))
	for _, inst := range rest {
		kept[keyOf(inst)] = true
	}
	for i := range t.found {
		if key := keyOf(&t.found[i]); !kept[key] && t.dropped[key] == "" {
			t.dropped[key] = why(&t.found[i])
		}
	}
	return rest
}

func because(text string) func(*wire.CheckServiceNode) string {
	return func(*wire.CheckServiceNode) string { return text }
}

func failingCheck(inst *wire.CheckServiceNode) string {
	check := servicehealth.Reason(inst.Checks)
	if servicehealth.IsMaintenance(check) {
		return servicehealth.Gist(check)
	}
	return stateWords[servicehealth.StateOf(inst.Checks)] + ": " + servicehealth.Gist(check)
}

// unusable returns why an instance's address is not in the response, or else the given text.
func (q *query) unusable(text string) func(*wire.CheckServiceNode) string {
	return func(inst *wire.CheckServiceNode) string {
		if canAnswer(q, inst) {
			return text
		}
		return "no address for " + dns.Type(q.qtype).String() + " records"
	}
}

// traceAddresses records which instances have their address in a response.
func (q *query) traceAddresses(instances []*wire.CheckServiceNode, r *response) {
	onlyAddresses := len(r.answer) > 0 && hasAddress(r.answer[:1])
	q.trace.keep(slices.DeleteFunc(slices.Clone(instances), func(inst *wire.CheckServiceNode) bool {
		_, isAddress := parseAddr(instanceHost(q, inst))
		return !canAnswer(q, inst) || onlyAddresses && !isAddress
	}), q.unusable("it has a hostname, and other instances have IP addresses"))
}
