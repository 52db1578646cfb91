package dns

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// trace records which rule removes each instance from a response. It is nil unless the query is being explained.
type trace struct {
	found   wire.CheckServiceNodes
	dropped map[instanceKey]string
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

// explain implements messages.DNSResponder. It runs the query with the DNS token, but bypasses the response cache and the recursors.
func (s *server) explain(ctx context.Context, req messages.DNSQuestion) (*messages.DNSExplanation, error) {
	name, valid := domainName(strings.ToLower(req.Name))
	qtype := dns.StringToType[strings.ToUpper(req.Type)]
	if !valid || qtype == 0 {
		return nil, messages.ErrInvalidDNSQuestion
	}
	question := new(dns.Msg).SetQuestion(name, qtype)
	q := s.newQuery(question, req.Client, s.currentSettings())
	q.tooOld, q.resolveExternal, q.trace = q.set.tooOld(s.age(q.set, q.now)), nil, &trace{dropped: map[instanceKey]string{}}
	s.addPreparedQueries(q, question, req.Client)

	var l lookup
	if labels, _, ok := s.zone.domains.find(name); ok {
		l = q.set.parse(labels)
	} else if addr, ok := parseReverse(name); ok {
		l = lookup{kind: kindReverse, name: addr.String()}
	}
	caller, catalog := s.cfg.As(req.Token)
	needed := l.permissions()
	for _, right := range needed {
		if err := endpoint.May(caller, right); err != nil {
			return nil, err
		}
	}

	e := &messages.DNSExplanation{
		Name: name, Type: dns.Type(qtype).String(), Domain: s.zone.domain, Listening: len(s.cfg.Addrs) > 0,
		Lookup:    messages.DNSLookup{Kind: kindNames[l.kind], Name: l.name, Tags: l.appendTags([]string{}), Port: l.port, Datacenter: l.datacenter, Peer: l.peer},
		Instances: []messages.DNSInstance{}, Lacks: []messages.DNSPermission{},
	}
	r, _ := s.answer(q)
	switch {
	case r != nil:
	case len(q.set.Recursors) > 0:
		e.Cause, e.Reason = messages.DNSOutsideDomain, "the agent forwards this name to its recursors"
		return e, nil
	default:
		r = &response{rcode: dns.RcodeRefused, why: noRecursors}
	}
	e.Code, e.Records, e.Cause, e.Reason = dns.RcodeToString[r.rcode], len(r.answer), r.why.cause, r.why.text
	if grant, ok := q.rights.(*acl.Grant); ok {
		e.Anonymous = grant.Anonymous
	}
	x := &explainer{DNSExplanation: e, q: q, l: l, caller: caller, remote: l.datacenter != "" && l.datacenter != s.zone.datacenter, lacking: map[acl.Right]bool{}}
	if l.kind != kindReverse {
		x.lacks(needed...)
	}
	if l.listsInstances() {
		ctx, cancel := context.WithTimeout(ctx, s.cfg.Limits.RemoteTimeout)
		defer cancel()
		x.l.datacenter = cmp.Or(l.datacenter, s.zone.datacenter)
		x.addUnseen(ctx, catalog)
	}
	x.addFound()
	slices.SortFunc(e.Instances, func(a, b messages.DNSInstance) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.ID, b.ID))
	})
	return e, nil
}

var kindNames = map[kind]string{
	kindNode: "node", kindService: "service", kindConnect: "connect", kindIngress: "ingress", kindAPIGateway: "api-gateway",
	kindVirtual: "virtual", kindAddr: "addr", kindQuery: "query", kindReverse: "reverse",
}

func (l lookup) listsInstances() bool {
	return l.kind == kindService || l.kind == kindConnect || l.kind == kindIngress || l.kind == kindAPIGateway
}

// permissions returns what a token needs to read the object that a lookup names.
func (l lookup) permissions() []acl.Right {
	switch {
	case l.listsInstances(), l.kind == kindVirtual:
		return []acl.Right{acl.ServiceRead(l.name)}
	case l.kind == kindNode:
		return []acl.Right{acl.NodeRead(l.name)}
	case l.kind == kindReverse:
		return []acl.Right{acl.NodeReadAll, acl.ServiceReadAll}
	default:
		return nil
	}
}

// explainer compares the instances that a query has found with the ones that the caller can read.
type explainer struct {
	*messages.DNSExplanation
	q      *query
	l      lookup
	caller acl.Rights
	remote bool // the lookup is for another datacenter, where both tokens can have other permissions

	readable map[instanceKey]bool // by the caller, according to the servers
	lacking  map[acl.Right]bool
}

// lacks reports whether the DNS token lacks one of these permissions, and adds those to the explanation.
func (x *explainer) lacks(rights ...acl.Right) (missing bool) {
	if _, unresolved := x.q.rights.(*acl.Unresolved); unresolved || x.remote {
		return false
	}
	for _, right := range rights {
		if x.q.allows(right) {
			continue
		}
		missing = true
		if !x.lacking[right] {
			x.lacking[right] = true
			x.Lacks = append(x.Lacks, messages.DNSPermission{Resource: string(right.Resource), Name: right.Name})
		}
	}
	return missing
}

func (x *explainer) add(inst *wire.CheckServiceNode, why string) {
	if x.Records == 0 {
		why = cmp.Or(why, x.Reason, "the response has no records")
	}
	x.Instances = append(x.Instances, messages.DNSInstance{
		Node: inst.Node.Node, ID: inst.Service.ID, Address: cmp.Or(inst.Service.Address, inst.Node.Address),
		Tags: append([]string{}, inst.Service.Tags...), Returned: why == "", Reason: why,
	})
}

// addUnseen adds the instances that the caller can read, but that the query has not found.
func (x *explainer) addUnseen(ctx context.Context, catalog *RemoteCatalog) {
	anyTag := x.l
	anyTag.tag, anyTag.moreTags = "", ""
	all, err := catalog.ask(ctx, anyTag, x.q.set)
	tagged := all
	if err == nil && x.l.hasTags() {
		tagged, err = catalog.ask(ctx, x.l, x.q.set)
	}
	if err != nil {
		if !errors.Is(err, wire.ErrNoDCPath) {
			x.Incomplete = "the servers have not listed the instances: " + err.Error()
		}
		return
	}
	x.readable = keysOf(all.foundInstances)
	found, hasTags := keysOf(x.q.trace.found), keysOf(tagged.foundInstances)
	for i := range all.foundInstances {
		inst := &all.foundInstances[i]
		switch key := keyOf(inst); {
		case found[key]:
		case x.lacks(instancePermissions(inst)):
			x.add(inst, "hidden from the DNS token")
		case !hasTags[key]:
			x.add(inst, "it lacks "+x.l.tagWords())
		case x.Cause == messages.DNSUnavailable:
			x.add(inst, "")
		case x.remote || x.l.peer != "":
			x.HiddenThere = true
			x.add(inst, "hidden from the DNS token")
		default:
			x.add(inst, "not yet in this agent's copy of the catalog")
		}
	}
}

// addFound adds the instances that the query has found, and removes what the response would reveal about the ones that the caller may
// not read.
func (x *explainer) addFound() {
	visible := (&query{rights: x.caller}).visible(x.q.trace.found)
	if x.remote {
		visible = slices.DeleteFunc(slices.Clone(visible), func(inst wire.CheckServiceNode) bool { return !x.readable[keyOf(&inst)] })
	}
	if len(visible) < len(x.q.trace.found) {
		x.Incomplete = cmp.Or(x.Incomplete, "the DNS token can read instances that your token cannot")
		x.Records, x.Cause, x.Reason = min(x.Records, 1), "", ""
	}
	for i := range visible {
		x.add(&visible[i], x.q.trace.dropped[keyOf(&visible[i])])
	}
}
