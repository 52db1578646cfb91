package delta

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/genproto/googleapis/rpc/status"

	"github.com/actor-consul/consul/actors/connect/grpc/envoy"
)

// step is a request or an offer, with the expected responses. Resources are written NAME@VERSION, placeholders NAME@?, and removals -NAME.
type step struct {
	about string

	kind        envoy.Kind // of the request
	subscribe   string     // names, separated by spaces
	unsubscribe string
	initial     string // NAME@VERSION
	nonce       string
	refuse      string // the message of a NACK

	offer   map[envoy.Kind]string // instead of a request
	partial bool                  // the offer is incomplete
	pending string                // listeners
	final   bool

	want string // KIND:NONCE resources; …
}

func (s step) request() *discovery.DeltaDiscoveryRequest {
	r := &discovery.DeltaDiscoveryRequest{
		TypeUrl: s.kind.TypeURL(), ResourceNamesSubscribe: strings.Fields(s.subscribe), ResourceNamesUnsubscribe: strings.Fields(s.unsubscribe),
		ResponseNonce: s.nonce, InitialResourceVersions: map[string]string{},
	}
	for _, have := range strings.Fields(s.initial) {
		name, version, _ := strings.Cut(have, "@")
		r.InitialResourceVersions[name] = version
	}
	if s.refuse != "" {
		r.ErrorDetail = &status.Status{Message: s.refuse}
	}
	return r
}

func (s step) resources() *envoy.Resources {
	all := &envoy.Resources{Pending: strings.Fields(s.pending)}
	for kind := range all.Of {
		all.Of[kind], all.Final[kind] = map[string]*envoy.Resource{}, s.final
		for _, r := range strings.Fields(s.offer[envoy.Kind(kind)]) {
			name, version, _ := strings.Cut(r, "@")
			need := ""
			if kind == int(envoy.Cluster) {
				need = name
			}
			all.Of[kind][name] = resource(version, need)
			all.Of[kind][name].Placeholder = version == "?"
		}
	}
	return all
}

var kindNames = [envoy.Kinds]string{"secret", "cluster", "endpoint", "listener", "route"}

// responses returns the next responses as text.
func responses(s *Stream) string {
	var all []string
	for r := s.Next(); r != nil; r = s.Next() {
		kind, _ := envoy.KindOf(r.GetTypeUrl())
		text := kindNames[kind] + ":" + strings.TrimLeft(r.GetNonce(), "0")
		for _, next := range r.GetResources() {
			text += fmt.Sprintf(" %s@%s", next.GetName(), next.GetVersion())
		}
		for _, name := range r.GetRemovedResources() {
			text += " -" + name
		}
		all = append(all, text)
	}
	return strings.Join(all, "; ")
}

func TestStream(t *testing.T) {
	const cluster, endpoint, listener, route, secret = envoy.Cluster, envoy.Endpoint, envoy.Listener, envoy.Route, envoy.Secret
	const members = "failover-target~0~a@1 failover-target~1~a@1"
	for name, steps := range map[string][]step{
		"an aggregate replaces a cluster after its members": {
			{kind: cluster, initial: "a@1"},
			{offer: map[envoy.Kind]string{cluster: "a@2 " + members}, want: "cluster:1 " + members},
			{kind: cluster, nonce: "00000001", want: "cluster:2 a@2"},
		},
		"an aggregate does not wait for a rejected member": {
			{kind: cluster, initial: "a@1"},
			{offer: map[envoy.Kind]string{cluster: "a@2 " + members}, want: "cluster:1 " + members},
			{kind: cluster, nonce: "00000001", refuse: "Error adding/updating cluster(s) failover-target~1~a: bad", want: "cluster:2 a@2"},
		},
		"members are renumbered": {
			{kind: cluster}, {kind: listener},
			{about: "a new aggregate does not wait", offer: map[envoy.Kind]string{cluster: "a@1 " + members}, want: "cluster:1 a@1 " + members},
			{kind: cluster, nonce: "00000001"},
			{about: "one fewer", offer: map[envoy.Kind]string{cluster: "a@2 failover-target~0~a@2"}, want: "cluster:2 failover-target~0~a@2"},
			{kind: cluster, nonce: "00000002", want: "cluster:3 a@2"},
			{kind: cluster, nonce: "00000003", want: "cluster:4 -failover-target~1~a"},
			{kind: cluster, nonce: "00000004"},
			{about: "one more", offer: map[envoy.Kind]string{cluster: "a@1 " + members}, want: "cluster:5 a@1 " + members},
		},
		"in order": {
			{about: "nothing is known yet", kind: cluster},
			{about: "the description comes", offer: map[envoy.Kind]string{cluster: "a@1 b@1", endpoint: "a@1 b@1", listener: "x@1", route: "r@1"}, want: "cluster:1 a@1 b@1"},
			{about: "listeners wait for the clusters", kind: listener},
			{about: "the proxy wants endpoints", kind: endpoint, subscribe: "a b", want: "endpoint:2 a@1 b@1"},
			{about: "listeners wait for the endpoints", kind: cluster, nonce: "00000001"},
			{about: "another nonce says nothing", kind: endpoint, nonce: "00000001"},
			{about: "now listeners can come", kind: endpoint, nonce: "00000002", want: "listener:3 x@1"},
			{about: "routes need not wait for listeners", kind: route, subscribe: "r", want: "route:4 r@1"},
		},
		"an updated cluster loses its endpoints": {
			{kind: cluster}, {kind: endpoint, subscribe: "a"},
			{offer: map[envoy.Kind]string{cluster: "a@1", endpoint: "a@1"}, want: "cluster:1 a@1; endpoint:2 a@1"},
			{about: "while the old endpoints are unacknowledged", kind: cluster, nonce: "00000001"},
			{offer: map[envoy.Kind]string{cluster: "a@2", endpoint: "a@1"}, want: "cluster:3 a@2"},
			{kind: endpoint, nonce: "00000002", want: "endpoint:4 a@1"},
		},
		"a warming cluster gets what is no longer offered": {
			{kind: cluster}, {kind: listener},
			{offer: map[envoy.Kind]string{secret: "roots@1", cluster: "a@1 b@1", endpoint: "a@1 b@1"}, want: "cluster:1 a@1 b@1"},
			{offer: map[envoy.Kind]string{cluster: "b@1", endpoint: "b@2"}},
			{kind: endpoint, subscribe: "a b", want: "endpoint:2 a@1 b@2"},
			{kind: secret, subscribe: "roots", want: "secret:3 roots@1"},
			{kind: endpoint, nonce: "00000002"}, {kind: secret, nonce: "00000003"},
			{kind: cluster, nonce: "00000001", want: "cluster:4 -a"},
			{about: "no cluster is warming", kind: secret, subscribe: "roots"},
		},
		"a cluster is still warming after a reconnect": {
			{offer: map[envoy.Kind]string{cluster: "b@1", endpoint: "b@1"}, partial: true},
			{about: "its endpoints may yet be offered", kind: endpoint, subscribe: "a b", want: "endpoint:1 b@1"},
			{kind: endpoint, nonce: "00000001"},
			{offer: map[envoy.Kind]string{cluster: "b@1", endpoint: "b@1"}, want: "endpoint:2 -a"},
			{about: "it is said once", kind: endpoint, nonce: "00000002"},
		},
		"no cluster is warming after a reconnect": {
			{offer: map[envoy.Kind]string{cluster: "b@1", endpoint: "b@1"}},
			{kind: cluster, initial: "a@1 b@1"},
			{kind: endpoint, initial: "a@1 b@1", subscribe: "a b", want: "endpoint:1 b@1"},
		},
		"a cluster goes when no listener uses it": {
			{kind: cluster}, {kind: listener},
			{offer: map[envoy.Kind]string{cluster: "a@1 b@1", listener: "x@1 y@1"}, want: "cluster:1 a@1 b@1"},
			{kind: cluster, nonce: "00000001", want: "listener:2 x@1 y@1"},
			{kind: listener, nonce: "00000002"},
			{offer: map[envoy.Kind]string{cluster: "a@1", listener: "x@1"}, want: "listener:3 -y"},
			{kind: listener, nonce: "00000003", want: "cluster:4 -b"},
			{kind: cluster, nonce: "00000004"},
		},
		"a refused version is not repeated": {
			{kind: cluster}, {kind: listener}, {kind: endpoint, subscribe: "a"},
			{offer: map[envoy.Kind]string{cluster: "a@1 b@1", endpoint: "a@1", listener: "x@1"}, want: "cluster:1 a@1 b@1; endpoint:2 a@1"},
			{about: "listeners do not wait for ever", kind: endpoint, nonce: "00000002"},
			{kind: cluster, nonce: "00000001", refuse: "Error adding/updating cluster(s) b: bad", want: "listener:3 x@1"},
			{about: "an acknowledgement of another kind", kind: listener, nonce: "00000003"},
			{about: "the same again", offer: map[envoy.Kind]string{cluster: "a@1 b@1", endpoint: "a@1", listener: "x@1"}},
			{about: "a better one", offer: map[envoy.Kind]string{cluster: "a@1 b@2", endpoint: "a@1", listener: "x@1"}, want: "cluster:4 b@2"},
		},
		"what a refused listener has replaced keeps its cluster": {
			{kind: cluster, initial: "a@1"}, {kind: listener, initial: "x@1"},
			{offer: map[envoy.Kind]string{cluster: "b@1", listener: "x@2"}, want: "cluster:1 b@1"},
			{kind: cluster, nonce: "00000001", want: "listener:2 x@2"},
			{kind: listener, nonce: "00000002", refuse: "x is bad"},
			{offer: map[envoy.Kind]string{cluster: "b@1", listener: "x@3"}, want: "listener:3 x@3"},
			{kind: listener, nonce: "00000003", want: "cluster:4 -a"},
		},
		"after a reconnect only what differs": {
			{offer: map[envoy.Kind]string{cluster: "a@1 b@2", endpoint: "a@1 b@1", listener: "x@1"}},
			{kind: cluster, initial: "a@1 b@1 c@1", want: "cluster:1 b@2"},
			{about: "what is named gets an answer", kind: endpoint, initial: "a@1 b@1", subscribe: "a", want: "endpoint:2 a@1"},
			{kind: listener, initial: "x@1"},
			{kind: endpoint, nonce: "00000002"},
			{kind: cluster, nonce: "00000001", want: "cluster:3 -c"},
		},
		"an incomplete offer keeps clusters and pending listeners": {
			{kind: cluster, initial: "a@1 b@1"}, {kind: listener, initial: "x@1 y@1 z@1"},
			{offer: map[envoy.Kind]string{cluster: "a@1", listener: "x@1"}, partial: true, pending: "y", want: "listener:1 -z"},
			{kind: listener, nonce: "00000001"},
			{offer: map[envoy.Kind]string{cluster: "a@1", listener: "x@1"}, want: "listener:2 -y"},
			{kind: listener, nonce: "00000002", want: "cluster:3 -b"},
		},
		"placeholders spare inherited endpoints": {
			{offer: map[envoy.Kind]string{cluster: "changed@2 new@1 query@? same@1", endpoint: "changed@? new@? query@? same@?"}},
			{kind: cluster, initial: "changed@1 query@1 same@1", want: "cluster:1 changed@2 new@1"},
			{kind: endpoint, initial: "changed@1 query@1 same@1", subscribe: "changed new query same", want: "endpoint:2 changed@? new@?"},
			{kind: endpoint, nonce: "00000002"},
			{offer: map[envoy.Kind]string{endpoint: "same@2"}, want: "endpoint:3 same@2"},
			{kind: endpoint, nonce: "00000003"},
			{about: "the subset has a new filter", offer: map[envoy.Kind]string{endpoint: "same@?"}, want: "endpoint:4 same@?"},
		},
		"no resources": {
			{kind: cluster}, {kind: listener}, {kind: route, subscribe: "r"},
			{about: "a response without any would be final", offer: map[envoy.Kind]string{}},
			{about: "where it is final, it is said once", offer: map[envoy.Kind]string{}, final: true, want: "cluster:1"},
			{kind: cluster, nonce: "00000001", want: "listener:2"},
			{kind: listener, nonce: "00000002"},
		},
		"names": {
			{offer: map[envoy.Kind]string{secret: "leaf@1 roots@1"}},
			{kind: secret, subscribe: "leaf", want: "secret:1 leaf@1"},
			{about: "asked again before the answer", kind: secret, subscribe: "leaf other"},
			{kind: secret, nonce: "00000001", want: "secret:2 leaf@1"},
			{kind: secret, nonce: "00000002", unsubscribe: "leaf"},
			{about: "the removal of a named resource is not announced", offer: map[envoy.Kind]string{secret: "leaf@2 roots@2"}},
		},
		"wildcard": {
			{offer: map[envoy.Kind]string{cluster: "a@1 b@1"}},
			{kind: cluster, subscribe: "* a", want: "cluster:1 a@1 b@1"},
			{kind: listener}, {kind: cluster, nonce: "00000001"},
			{about: "it is still one of all", kind: cluster, unsubscribe: "a", want: "cluster:2 a@1"},
			{kind: cluster, nonce: "00000002", subscribe: "b", want: "cluster:3 b@1"},
			{kind: cluster, nonce: "00000003", unsubscribe: "*"},
			{about: "only b counts", offer: map[envoy.Kind]string{cluster: "a@2 b@1"}},
			{kind: cluster, subscribe: "*", want: "cluster:4 a@2"},
		},
	} {
		t.Run(strings.ReplaceAll(name, " ", "_"), func(t *testing.T) {
			s := New()
			for i, step := range steps {
				if step.offer != nil {
					s.Offer(step.resources(), !step.partial)
				} else if _, err := s.Receive(step.request()); err != nil {
					t.Fatal(err)
				}
				if got := responses(s); got != step.want {
					t.Errorf("step %d %s: got %q, want %q", i, step.about, got, step.want)
				}
			}
		})
	}
}

// TestNACK checks which resources a NACK is attributed to.
func TestNACK(t *testing.T) {
	for text, want := range map[string][]string{
		"Error adding/updating cluster(s) db: missing file":             {"db"},
		"Error adding/updating cluster(s) db: missing file, web: no db": {"db", "web"},
		"Error adding/updating cluster(s) web: unlike db: it is bad":    {"web"},
	} {
		s := New()
		s.Offer(step{offer: map[envoy.Kind]string{envoy.Cluster: "db@1 web@1"}}.resources(), true)
		if _, err := s.Receive(step{kind: envoy.Cluster}.request()); err != nil {
			t.Fatal(err)
		}
		nonce := s.Next().GetNonce()
		got, err := s.Receive(step{kind: envoy.Cluster, nonce: nonce, refuse: text}.request())
		if err != nil || got == nil || got.Kind != envoy.Cluster || got.Text != text || !slices.Equal(got.Names, want) {
			t.Errorf("%q: %+v, %v, want %v", text, got, err, want)
		}
		refusing := s.HasNACK()
		s.Offer(step{offer: map[envoy.Kind]string{envoy.Cluster: "db@2 web@2"}}.resources(), true)
		if _, err := s.Receive(step{kind: envoy.Cluster, nonce: s.Next().GetNonce()}.request()); err != nil || !refusing || s.HasNACK() {
			t.Errorf("%q: refusing is %t, and %t after other versions were accepted (%v)", text, refusing, s.HasNACK(), err)
		}
	}
}

// TestNonsense sends requests that no Envoy sends.
func TestNonsense(t *testing.T) {
	s := New()
	if _, err := s.Receive(&discovery.DeltaDiscoveryRequest{}); err == nil || err.Error() != "type URL is required for ADS" {
		t.Errorf("without a type: %v", err)
	}
	s.Offer(step{offer: map[envoy.Kind]string{envoy.Cluster: "a@1"}}.resources(), true)
	for _, r := range []*discovery.DeltaDiscoveryRequest{
		{TypeUrl: "type.googleapis.com/envoy.service.runtime.v3.Runtime"},
		{TypeUrl: "x", ErrorDetail: &status.Status{Message: "y"}, ResponseNonce: "1"},
	} {
		if nack, err := s.Receive(r); nack != nil || err != nil || s.Next() != nil {
			t.Errorf("%v: %v, %v", r, nack, err)
		}
	}
	if have := slices.Collect(maps.Keys(s.kinds[envoy.Cluster].has)); len(have) > 0 {
		t.Errorf("the proxy is said to have %v", have)
	}
}
