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

// Caller reads the catalog with the token of a client that wants a query explained. Config has the same fields for the DNS token.
type Caller struct {
	Rights  acl.Rights
	Remote  *RemoteCatalog
	Execute func(context.Context, *wire.PreparedQueryExecuteRequest) (*wire.PreparedQueryExecuteResponse, error)
}

// explainer runs one traced query, and compares its instances with the ones that the caller can read.
type explainer struct {
	*messages.DNSExplanation
	q         *query
	l         lookup
	caller    Caller
	elsewhere bool // the lookup is for another datacenter or a peer, so only the servers know what a token may read
	lacking   map[acl.Right]bool
}

// explain implements messages.DNSResponder. It bypasses the response cache and the recursors.
func (s *server) explain(ctx context.Context, req messages.DNSQuestion) (*messages.DNSExplanation, error) {
	name, valid := domainName(strings.ToLower(req.Name))
	qtype := dns.StringToType[strings.ToUpper(req.Type)]
	if !valid || qtype == 0 {
		return nil, messages.ErrInvalidDNSQuestion
	}
	question := new(dns.Msg).SetQuestion(name, qtype)
	q := s.newQuery(question, req.Client, s.currentSettings())
	var l lookup
	if labels, _, ok := s.zone.domains.find(name); ok {
		l = q.set.parse(labels)
	} else if addr, ok := parseReverse(name); ok {
		l = lookup{kind: kindReverse, name: addr.String()}
	}
	e := &messages.DNSExplanation{
		Name: name, Type: dns.Type(qtype).String(), Domain: s.zone.domain, Listening: len(s.cfg.Addrs) > 0,
		Lookup:    messages.DNSLookup{Kind: kindNames[l.kind], Name: l.name, Tags: l.appendTags([]string{}), Port: l.port, Datacenter: l.datacenter, Peer: l.peer},
		Instances: []messages.DNSInstance{}, Lacks: []messages.DNSPermission{},
	}
	l.datacenter = cmp.Or(l.datacenter, s.zone.datacenter)
	x := &explainer{e, q, l, s.cfg.As(req.Token.Reveal()), l.peer != "" || l.datacenter != s.zone.datacenter, map[acl.Right]bool{}}

	q.tooOld, q.resolveExternal = q.set.tooOld(s.age(q.set, q.now)), nil
	q.trace = &trace{dropped: map[instanceKey]string{}, dns: &acl.Unresolved{}, caller: x.caller.Rights}
	s.addPreparedQueries(q, question, req.Client)
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Limits.RemoteTimeout+executeTimeout)
	defer cancel()
	x.shareRequests(ctx, s.cfg.Datacenter, s.cfg.NodeName)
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
	if e.Error != "" { // the failure was the caller's, and DNS may still have a result
		e.Code, e.Reason = "", "unknown"
	}
	x.addInstances(ctx)
	return e, nil
}

var kindNames = map[kind]string{
	kindNode: "node", kindService: "service", kindConnect: "connect", kindIngress: "ingress", kindAPIGateway: "api-gateway",
	kindVirtual: "virtual", kindAddr: "addr", kindQuery: "query", kindReverse: "reverse",
}

func (l lookup) listsInstances() bool {
	return l.kind == kindService || l.kind == kindConnect || l.kind == kindIngress || l.kind == kindAPIGateway
}

// permissions returns what a token needs to read the service or node in the name.
func (x *explainer) permissions() []acl.Right {
	switch {
	case x.elsewhere:
		return nil
	case x.l.listsInstances(), x.l.kind == kindVirtual:
		return []acl.Right{acl.ServiceRead(x.l.name)}
	case x.l.kind == kindNode:
		return []acl.Right{acl.NodeRead(x.l.name)}
	default:
		return nil
	}
}

// shareRequests makes the query repeat each request to a server with the caller's token, and keep only the data in both responses.
func (x *explainer) shareRequests(ctx context.Context, datacenter, node string) {
	q := x.q
	if ask := q.askRemote; ask != nil {
		q.askRemote = func(l lookup) (*remoteAnswer, error) {
			own, err := x.caller.Remote.ask(ctx, l, q.set)
			if err != nil {
				return &remoteAnswer{}, x.failed(err)
			}
			found, err := ask(l)
			if err != nil {
				return nil, err
			}
			x.HiddenThere = x.HiddenThere || x.elsewhere && own.foundNode != nil && found.foundNode == nil
			shared := &remoteAnswer{
				foundInstances: x.common(found.foundInstances, own.foundInstances),
				foundName:      ifEqual(q.trace, found.foundName, own.foundName), foundVirtual: ifEqual(q.trace, found.foundVirtual, own.foundVirtual),
			}
			if ifEqual(q.trace, found.foundNode != nil, own.foundNode != nil) {
				shared.foundNode = found.foundNode
			}
			return shared, nil
		}
	}
	if execute := q.executeQuery; execute != nil {
		q.executeQuery = func(name, dc string) (*wire.PreparedQueryExecuteResponse, error) {
			found, err := execute(name, dc)
			if err != nil {
				return nil, err
			}
			own, err := x.caller.Execute(ctx, executeRequest(name, dc, datacenter, node, q.set))
			if err != nil {
				return &wire.PreparedQueryExecuteResponse{}, x.failed(err)
			}
			shared := *found
			if own.Datacenter != found.Datacenter { // their nodes can have the same names
				own.Nodes = nil
			}
			if found.Datacenter == datacenter { // a query with a limit picks other instances each time
				local := slices.DeleteFunc(slices.Clone(found.Nodes), func(inst wire.CheckServiceNode) bool { return inst.Node.PeerName != "" })
				own.Nodes = slices.Concat(own.Nodes, (&query{rights: x.caller.Rights}).visible(local))
			}
			shared.Nodes = x.common(found.Nodes, own.Nodes)
			return &shared, nil
		}
	}
	if !x.caller.Rights.Allows(acl.Right{Resource: acl.QueryResource, Access: acl.ReadAll}) {
		q.queryNames = nil
	}
}

// failed records the error of a request with the caller's token. It returns nil for a denial, which counts as an empty result.
func (x *explainer) failed(err error) error {
	if errors.Is(err, wire.ErrPermissionDenied) && !errors.Is(err, endpoint.ErrTokenUnchecked) {
		x.q.trace.withheld = true
		return nil
	}
	if !errors.Is(err, wire.ErrNoDCPath) {
		x.Error = err.Error()
	}
	return err
}

// common returns the instances of the DNS token's response that the caller's response also has.
func (x *explainer) common(found, own wire.CheckServiceNodes) wire.CheckServiceNodes {
	readable := keysOf(own)
	shared := slices.DeleteFunc(slices.Clone(found), func(inst wire.CheckServiceNode) bool { return !readable[keyOf(&inst)] })
	x.q.trace.withheld = x.q.trace.withheld || len(shared) < len(found)
	return shared
}

// ifEqual returns a value of the DNS token's response if the caller's response has the same, and otherwise the zero value.
func ifEqual[T comparable](t *trace, found, own T) (shared T) {
	if found == own {
		return found
	}
	t.withheld = t.withheld || found != shared
	return shared
}

// addInstances completes the explanation after the query has run.
func (x *explainer) addInstances(ctx context.Context) {
	t := x.q.trace
	if grant, ok := t.dns.(*acl.Grant); ok {
		x.Anonymous = grant.Anonymous
	}
	for _, right := range x.permissions() {
		if t.caller.Allows(right) {
			x.lacks(right)
		} else if x.l.kind != kindService { // these lookups check the name first, which would reveal the DNS token's rule for it
			t.withheld = true
		}
	}
	for i := range t.found {
		x.add(&t.found[i], t.dropped[keyOf(&t.found[i])])
	}
	if x.l.listsInstances() {
		x.addUnseen(ctx)
	}
	slices.SortFunc(x.Instances, func(a, b messages.DNSInstance) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.ID, b.ID))
	})
	// As in the other routes, a client without a token does not learn whether anything is hidden.
	grant, ok := t.caller.(*acl.Grant)
	x.Withheld = t.withheld || ok && grant.Anonymous && (!grant.Allows(acl.ServiceReadAll) || !grant.Allows(acl.NodeReadAll))
}

// lacks reports whether the DNS token lacks one of these permissions, and adds those to the explanation.
func (x *explainer) lacks(rights ...acl.Right) (missing bool) {
	if _, unresolved := x.q.trace.dns.(*acl.Unresolved); unresolved || x.elsewhere {
		return false
	}
	for _, right := range rights {
		if x.q.trace.dns.Allows(right) {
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
		why = cmp.Or(why, x.Reason)
	}
	check := ""
	if c := servicehealth.Reason(inst.Checks); c != nil && why == failingCheck(inst) {
		check = c.CheckID
	}
	x.Instances = append(x.Instances, messages.DNSInstance{
		Node: inst.Node.Node, ID: inst.Service.ID, Address: cmp.Or(inst.Service.Address, inst.Node.Address),
		Tags: append([]string{}, inst.Service.Tags...), Returned: why == "", Reason: why, Check: check,
	})
}

// addUnseen adds the instances that the caller can read, but that the query has not found.
func (x *explainer) addUnseen(ctx context.Context) {
	anyTag := x.l
	anyTag.tag, anyTag.moreTags = "", ""
	all, err := x.caller.Remote.ask(ctx, anyTag, x.q.set)
	tagged := all
	if err == nil && x.l.hasTags() {
		tagged, err = x.caller.Remote.ask(ctx, x.l, x.q.set)
	}
	if err != nil {
		_ = x.failed(err)
		return
	}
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
		case x.elsewhere:
			x.HiddenThere = true
			x.add(inst, "hidden from the DNS token")
		default:
			x.add(inst, "not yet in this agent's copy of the catalog")
		}
	}
}
