package dns

import (
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

var (
	modelServices = []string{"shop", "db", "cart", "v1.shop"}
	modelNodes    = []string{"a", "b", "c"}
	modelTags     = []string{"v1", "v2", "x.v2"}
)

// modelInstance describes an instance independently of the state store.
type modelInstance struct {
	service, node, id, address, state string
	tags                              []string
	hasPort                           bool
}

// modelToken holds the names of the services and nodes that a token may read.
type modelToken []string

func (m modelToken) Allows(r acl.Right) bool { return slices.Contains(m, r.Name) }

func (m modelToken) reads(i modelInstance) bool {
	return slices.Contains(m, i.service) && slices.Contains(m, i.node)
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func someOf(r *rand.Rand, from []string, percent int) []string {
	return slices.DeleteFunc(slices.Clone(from), func(string) bool { return r.IntN(100) >= percent })
}

func where(all []modelInstance, keep func(modelInstance) bool) []modelInstance {
	return slices.DeleteFunc(slices.Clone(all), func(i modelInstance) bool { return !keep(i) })
}

func generateInstances(r *rand.Rand, first int) (all []modelInstance) {
	for n := first; n < first+r.IntN(14); n++ {
		all = append(all, modelInstance{
			service: pick(r, modelServices...), node: pick(r, modelNodes...), id: "i" + strconv.Itoa(n), tags: someOf(r, modelTags, 40), hasPort: r.IntN(2) == 0,
			address: fmt.Sprintf(pick(r, "10.1.0.%d", "10.1.0.%d", "fd00::%d", "host%d.example.com"), n+1),
			state:   pick(r, wire.HealthPassing, wire.HealthPassing, wire.HealthWarning, wire.HealthCritical, wire.HealthMaint),
		})
	}
	return all
}

// modelServer returns a server with these instances. A caller's token is a list of names.
func modelServer(t *testing.T, all []modelInstance, dnsToken modelToken, onlyPassing bool) *server {
	s := newFixture(t, func(cfg *Config) {
		cfg.Rights, cfg.DNS.OnlyPassing = func() acl.Rights { return dnsToken }, onlyPassing
	})
	for _, name := range modelNodes {
		s.put(t, node(name, "10.0.0.1"))
	}
	for _, i := range all {
		health := check(i.node, i.id, i.state)
		if i.state == wire.HealthMaint {
			health.Check.CheckID, health.Check.Status = wire.ServiceMaintPrefix+i.id, wire.HealthCritical
		}
		s.put(t, service(i.node, i.service, 80, withAddress(i.address), withTags(i.tags...), func(svc *wire.NodeService) {
			if svc.ID = i.id; i.hasPort {
				svc.Port, svc.Ports = 0, []wire.ServicePort{{Name: "admin", Port: 81, Default: true}}
			}
		}), health)
	}
	s.cfg.As = func(token string) Caller {
		caller := modelToken(strings.Fields(token))
		return Caller{Rights: caller, Remote: &RemoteCatalog{Instances: func(_ context.Context, args *wire.ServiceSpecificRequest) (wire.CheckServiceNodes, error) {
			q := &query{view: s.store.View(), rights: caller, deps: newDependencies()}
			return localCatalog{}.instances(q, lookup{kind: kindService, name: args.ServiceName, tag: strings.Join(args.ServiceTags, "")}), nil
		}}}
	}
	return s.handler(t)
}

type modelQuestion struct {
	service, tag, qtype string
	port, onlyPassing   bool
}

func (q modelQuestion) name() string {
	name := strings.TrimPrefix(q.tag+"."+q.service+".service.", ".")
	if q.port {
		name += "admin.port."
	}
	return name + "consul."
}

func (q modelQuestion) tagged(i modelInstance) bool {
	return q.tag == "" || slices.Contains(i.tags, q.tag)
}

func (q modelQuestion) healthy(i modelInstance) bool {
	return i.state == wire.HealthPassing || i.state == wire.HealthWarning && !q.onlyPassing
}

func (q modelQuestion) usable(i modelInstance) bool {
	return q.qtype == "SRV" || strings.HasPrefix(i.address, "host") || strings.Contains(i.address, ":") == (q.qtype == "AAAA")
}

var (
	unhealthyText = regexp.MustCompile(`^(?:the only instance|all (\d+) instances)(?: with the tag (\S+))? (?:is|are) (.*)$`)
	modelStates   = map[string]string{wire.HealthCritical: "critical", wire.HealthMaint: "in maintenance", wire.HealthWarning: "in the warning state (only_passing)"}
)

// claimOf returns the kind of a reason, and whether it is true of the service's instances that the DNS token can read.
func (q modelQuestion) claimOf(text string, all []modelInstance) (kind string, holds bool) {
	tagged := where(all, q.tagged)
	healthy := where(tagged, q.healthy)
	atPort := where(healthy, func(i modelInstance) bool { return i.hasPort || !q.port })
	if m := unhealthyText.FindStringSubmatch(text); m != nil {
		var states []string
		for _, i := range tagged {
			states = append(states, modelStates[i.state])
		}
		slices.Sort(states)
		count, _ := strconv.Atoi(m[1])
		return "unhealthy", len(healthy) == 0 && max(count, 1) == len(tagged) && m[2] == q.tag && m[3] == strings.Join(slices.Compact(states), " or ")
	}
	switch text {
	case "":
		return "records", len(where(atPort, q.usable)) > 0
	case "no service named " + q.service, "no service named " + q.service + "; " + q.tag + " is read as a tag":
		return "service", len(all) == 0
	case "no instance has the tag " + q.tag:
		return "tag", len(all) > 0 && len(tagged) == 0
	case "no healthy instance has the port admin", "no healthy instance with the tag " + q.tag + " has the port admin":
		return "port", len(healthy) > 0 && len(atPort) == 0 && (q.tag == "") != strings.Contains(text, "tag")
	case "the name has no " + q.qtype + " records":
		return "type", len(atPort) > 0 && len(where(atPort, q.usable)) == 0
	}
	return "unknown", false
}

// verdictHolds reports whether the explanation of one instance is true.
func (q modelQuestion) verdictHolds(v messages.DNSInstance, i modelInstance, dnsToken modelToken, response *dns.Msg) bool {
	text := response.String()
	switch {
	case v.Returned && strings.HasPrefix(i.address, "host"): // a CNAME names only one of the hosts
		return q.healthy(i) && strings.Contains(text, ".example.com.")
	case v.Returned:
		return strings.Contains(text, "\t"+i.address+"\n")
	case strings.Contains(text, "\t"+i.address+"\n"), strings.Contains(text, i.address+".\n"):
		return false
	}
	state, _, _ := strings.Cut(v.Reason, ":")
	return map[string]bool{
		"hidden from the DNS token":                                !dnsToken.reads(i),
		"it lacks the tag " + q.tag:                                !q.tagged(i),
		"it lacks the named port":                                  q.port && !i.hasPort,
		"no address for " + q.qtype + " records":                   !q.usable(i),
		"it has a hostname, and other instances have IP addresses": strings.HasPrefix(i.address, "host") && hasAddress(response.Answer),
		"critical":                      i.state == wire.HealthCritical,
		"maintenance":                   i.state == wire.HealthMaint,
		modelStates[wire.HealthWarning]: i.state == wire.HealthWarning && q.onlyPassing,
	}[state]
}

// TestGeneratedReasons compares reasons and explanations with a model. It also asks a second server, whose catalog differs only in the
// instances that the DNS token may not read.
func TestGeneratedReasons(t *testing.T) {
	kinds := map[string]int{}
	for seed := range uint64(150) {
		r := rand.New(rand.NewPCG(seed, 0))
		names := slices.Concat(modelServices, modelNodes)
		all, dnsToken, caller, onlyPassing := generateInstances(r, 0), modelToken(someOf(r, names, 80)), modelToken(someOf(r, names, 85)), r.IntN(3) == 0
		otherHidden := where(generateInstances(r, 100), func(i modelInstance) bool { return !dnsToken.reads(i) })
		h, twin := modelServer(t, all, dnsToken, onlyPassing), modelServer(t, append(where(all, dnsToken.reads), otherHidden...), dnsToken, onlyPassing)
		forCaller := modelServer(t, where(all, caller.reads), dnsToken, onlyPassing)
		for range 20 {
			q := modelQuestion{pick(r, modelServices[:3]...), pick(r, "", "", "v1", "v2"), pick(r, "A", "AAAA", "SRV"), r.IntN(4) == 0, onlyPassing}
			ofService := where(all, func(i modelInstance) bool { return i.service == q.service })
			m, other := respondWithEDNS(t, h, q.name(), q.qtype, 4096), respondWithEDNS(t, twin, q.name(), q.qtype, 4096)
			kind, holds := q.claimOf(reasonIn(m), where(ofService, dnsToken.reads))
			if kinds[kind]++; !holds || (kind == "records") != (len(m.Answer) > 0) {
				t.Fatalf("seed %d, %+v: the reason %q is false for %+v and the token %v", seed, q, reasonIn(m), ofService, dnsToken)
			}
			isCNAME := len(m.Answer) == 1 && len(other.Answer) == 1 && m.Answer[0].Header().Rrtype == dns.TypeCNAME // to a random host
			if reasonIn(m) != reasonIn(other) || !isCNAME && !slices.Equal(formatAnswer(m), formatAnswer(other)) {
				t.Fatalf("seed %d, %+v: hidden instances change the response from\n%v\nto\n%v", seed, q, m, other)
			}
			if err := checkExplanation(h, q, ofService, dnsToken, caller, respondWithEDNS(t, forCaller, q.name(), q.qtype, 4096)); err != nil {
				t.Fatalf("seed %d, %+v, DNS token %v, caller %v, instances %+v: %v", seed, q, dnsToken, caller, ofService, err)
			}
		}
	}
	if len(kinds) != 6 {
		t.Errorf("the generator has reached these reasons: %v, want six kinds", kinds)
	}
}

// checkExplanation compares an explanation with m, the response from a catalog that has only what the caller may read.
func checkExplanation(h *server, q modelQuestion, ofService []modelInstance, dnsToken, caller modelToken, m *dns.Msg) error {
	e, err := h.explain(context.Background(), messages.DNSQuestion{Name: q.name(), Type: q.qtype, Token: secret.Text(strings.Join(caller, " "))})
	if err != nil {
		return err
	}
	if slices.ContainsFunc(e.Lacks, func(p messages.DNSPermission) bool { return !slices.Contains(caller, p.Name) }) {
		return fmt.Errorf("the missing permissions %v name something that the caller may not read", e.Lacks)
	}
	readable := where(ofService, caller.reads)
	withheld := where(ofService, func(i modelInstance) bool { return dnsToken.reads(i) && !caller.reads(i) })
	if !e.Withheld && slices.ContainsFunc(withheld, q.tagged) || e.Withheld && len(withheld) == 0 {
		return fmt.Errorf("Withheld is %t, but %+v are withheld", e.Withheld, withheld)
	}
	if e.Code != dns.RcodeToString[m.Rcode] || e.Reason != reasonIn(m) || e.Records != len(m.Answer) || len(e.Instances) != len(readable) {
		return fmt.Errorf("explained as %+v, but the response is %v", e, m)
	}
	for _, i := range readable {
		at := slices.IndexFunc(e.Instances, func(v messages.DNSInstance) bool { return v.ID == i.id })
		if at < 0 || !q.verdictHolds(e.Instances[at], i, dnsToken, m) {
			return fmt.Errorf("%s is wrong in %+v, with the response %v", i.id, e.Instances, m)
		}
		for _, name := range []string{i.service, i.node} {
			if slices.Contains(dnsToken, name) == slices.ContainsFunc(e.Lacks, func(p messages.DNSPermission) bool { return p.Name == name }) {
				return fmt.Errorf("%s is wrong in the missing permissions %v", name, e.Lacks)
			}
		}
	}
	return nil
}
