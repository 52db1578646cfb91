package http

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/agent/certs"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/messages/wire"
)

const clusterID = "11111111-2222-3333-4444-555555555555"

// addCA adds a certificate authority to the state, as the leader does.
func (s *testAgent) addCA(t *testing.T) *wire.CARoot {
	t.Helper()
	root, secret, err := connectca.New(&wire.CAConfiguration{ClusterID: clusterID}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range []*wire.CARequest{
		{Op: wire.CASetProviderState, ProviderState: secret},
		{Op: wire.CASetRootsAndConfig, Roots: []*wire.CARoot{root}, Config: &wire.CAConfiguration{ClusterID: clusterID, Provider: "consul", Config: map[string]any{"LeafCertTTL": "72h"}}},
	} {
		entry, err := wire.Encode(wire.ConnectCARequestType, r)
		if err != nil {
			t.Fatal(err)
		}
		s.index++
		if done := s.fsm.Apply(&raft.Log{Index: s.index, Data: entry}); done != true {
			t.Fatal(done)
		}
	}
	return root
}

func TestRoots(t *testing.T) {
	s := newTestAgent(t)
	if got := call(s.api(t), "GET", "/v1/connect/ca/roots", ""); got.Code != http.StatusInternalServerError || got.Body.String() != "Connect must be enabled in order to use this endpoint" {
		t.Errorf("with the authority disabled: %d %s", got.Code, got.Body)
	}
	s.cfg.Facts.Connect = true
	a := s.api(t)
	if got := call(a, "GET", "/v1/connect/ca/roots", ""); got.Code != http.StatusInternalServerError || got.Body.String() != "CA has not finished initializing" {
		t.Errorf("before the leader has made an authority: %d %s", got.Code, got.Body)
	}
	root := s.addCA(t)
	for _, target := range []string{"/v1/connect/ca/roots", "/v1/agent/connect/ca/roots?cached"} {
		got := call(a, "GET", target, "")
		var roots wire.IndexedCARoots
		if err := json.Unmarshal(got.Body.Bytes(), &roots); err != nil {
			t.Fatalf("%s: %d %s", target, got.Code, got.Body)
		}
		if roots.ActiveRootID != root.ID || roots.TrustDomain != clusterID+".consul" || len(roots.Roots) != 1 || roots.Roots[0].RootCert != root.RootCert ||
			got.Header().Get("X-Consul-Index") != "3" || strings.Contains(got.Body.String(), "PRIVATE KEY") {
			t.Errorf("%s: %s %s", target, got.Header(), got.Body)
		}
	}
	if got := call(a, "GET", "/v1/agent/connect/ca/roots", "").Header().Get("X-Cache"); got != "HIT" {
		t.Errorf("X-Cache is %q after the same answer, want HIT", got)
	}
	if got := call(a, "GET", "/v1/connect/ca/roots?cached", "").Header(); got.Get("X-Cache") == "" {
		t.Errorf("?cached gets no X-Cache: %v", got)
	}
	pem := call(a, "GET", "/v1/connect/ca/roots?pem=true", "")
	if pem.Body.String() != root.RootCert || pem.Header().Get("Content-Type") != "application/pem-certificate-chain" {
		t.Errorf("as PEM: %s %s", pem.Header(), pem.Body)
	}
	if got := call(a, "GET", "/v1/connect/ca/roots?pem=maybe", ""); got.Code != http.StatusBadRequest {
		t.Errorf("invalid ?pem: %d", got.Code)
	}
	if got := call(a, "GET", "/v1/connect/ca/configuration", "").Body.String(); !strings.HasPrefix(got, `{"Provider":"consul","Config":{"LeafCertTTL":"72h"},"State":null,"ForceWithoutCrossSigning":false,"CreateIndex":3`) {
		t.Errorf("configuration %s", got)
	}
}

func TestLeaf(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.Facts.Connect = true
	a := s.api(t)
	if got := call(a, "GET", "/v1/agent/connect/ca/leaf/web", ""); got.Code != http.StatusInternalServerError {
		t.Errorf("before the leader has made an authority: %d %s", got.Code, got.Body)
	}
	s.addCA(t)
	got := call(a, "GET", "/v1/agent/connect/ca/leaf/web", "")
	var leaf wire.IssuedCert
	if err := json.Unmarshal(got.Body.Bytes(), &leaf); err != nil || leaf.Service != "web" || leaf.ServiceURI != "spiffe://"+clusterID+".consul/ns/default/dc/dc1/svc/web" ||
		!strings.Contains(leaf.PrivateKeyPEM.Reveal(), "EC PRIVATE KEY") || got.Header().Get("X-Consul-Index") != "3" || leaf.ModifyIndex != 3 {
		t.Errorf("leaf %s %s, %v", got.Header(), got.Body, err)
	}
	for target, want := range map[string]int{
		"/v1/agent/connect/ca/leaf/":              http.StatusBadRequest,
		"/v1/agent/connect/ca/leaf/web?ns=x":      http.StatusBadRequest,
		"/v1/agent/connect/ca/leaf/web?index=x":   http.StatusBadRequest,
		"/v1/agent/connect/ca/leaf/web?dc=nope":   http.StatusInternalServerError,
		"/v1/agent/connect/ca/leaf/web?index=2":   http.StatusOK,
		"/v1/agent/connect/ca/leaf/b%20%C3%BC":    http.StatusOK,
		"/v1/agent/connect/ca/leaf/a/b?wait=10ms": http.StatusOK,
	} {
		if got := call(a, "GET", target, ""); got.Code != want {
			t.Errorf("%s: %d %s", target, got.Code, got.Body)
		}
	}
}

// TestWatchLeaf waits for another certificate of a service, as a proxy does. There is none until
// the root certificate is replaced.
func TestWatchLeaf(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.Facts.Connect = true
	a := s.api(t)
	s.addCA(t)
	get := func(params string) (leaf wire.IssuedCert, cache string) {
		got := call(a, "GET", "/v1/agent/connect/ca/leaf/web"+params, "")
		if err := json.Unmarshal(got.Body.Bytes(), &leaf); err != nil {
			t.Errorf("%s: %d %s", params, got.Code, got.Body)
		}
		if index := got.Header().Get("X-Consul-Index"); index != fmt.Sprint(leaf.ModifyIndex) {
			t.Errorf("%s: X-Consul-Index is %s, ModifyIndex %d", params, index, leaf.ModifyIndex)
		}
		return leaf, got.Header().Get("X-Cache")
	}
	first, cache := get("")
	if cache != "MISS" {
		t.Errorf("the first certificate is a cache %s", cache)
	}
	since := fmt.Sprintf("?index=%d", first.ModifyIndex)
	for _, params := range []string{"", since + "&wait=1ms"} {
		if same, cache := get(params); same != first || cache != "HIT" {
			t.Errorf("%s: another certificate, cache %s", params, cache)
		}
	}
	next := make(chan wire.IssuedCert)
	go func() {
		leaf, _ := get(since)
		next <- leaf
	}()
	_, secret, err := connectca.New(&wire.CAConfiguration{ClusterID: clusterID}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	body, err := json.Marshal(wire.CAConfiguration{Provider: "consul", Config: map[string]any{"PrivateKey": secret.PrivateKey.Reveal(), "RootCert": secret.RootCert}})
	if err != nil {
		t.Fatal(err)
	}
	if got := call(a, "PUT", "/v1/connect/ca/configuration", string(body)); got.Code != http.StatusOK {
		t.Fatalf("%d %s", got.Code, got.Body)
	}
	second := <-next
	if second.ModifyIndex <= first.ModifyIndex || second.SerialNumber == first.SerialNumber {
		t.Errorf("after another root certificate: %+v, before: %+v", second, first)
	}
	go func() {
		leaf, _ := get(fmt.Sprintf("?index=%d", second.ModifyIndex))
		next <- leaf
	}()
	a.startDraining()
	if leaf := <-next; leaf != second {
		t.Errorf("when the listener drains: %+v, before: %+v", leaf, second)
	}
}

// TestLeafAfterRevocation: a client that loses its rights while it waits gets no certificate.
func TestLeafAfterRevocation(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.Facts.Connect = true
	var waits atomic.Bool
	waiting := make(chan struct{})
	s.cfg.Invoker = dispatch.New(dispatch.Config{
		Datacenter: "dc1", View: s.fsm.View, Status: &s.status, Raft: s.cfg.Raft, Follow: func(q *querycache.Query) { go q.Follow(t.Context()) },
		Rights: func(c acl.Caller) acl.Rights {
			if c == acl.Agent(certs.Name) && !waits.Swap(true) { // it follows the roots for the client
				close(waiting)
			}
			if _, token := c.Secret(); token && waits.Load() {
				return acl.Compile(nil, acl.Options{}).Rights()
			}
			return acl.Everything
		},
	})
	a := s.api(t)
	s.addCA(t)
	first := call(a, "GET", "/v1/agent/connect/ca/leaf/web", "").Header().Get("X-Consul-Index")
	go func() {
		<-waiting
		a.startDraining()
	}()
	if got := call(a, "GET", "/v1/agent/connect/ca/leaf/web?index="+first, ""); got.Code != http.StatusForbidden {
		t.Errorf("%d %s", got.Code, got.Body)
	}
}

// TestRotate replaces the root certificate through the configuration.
func TestRotate(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.Facts.Connect = true
	a := s.api(t)
	s.addCA(t)
	_, secret, err := connectca.New(&wire.CAConfiguration{ClusterID: clusterID}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	body, err := json.Marshal(wire.CAConfiguration{Provider: "consul", Config: map[string]any{"PrivateKey": secret.PrivateKey.Reveal(), "RootCert": secret.RootCert}})
	if err != nil {
		t.Fatal(err)
	}
	if got := call(a, "PUT", "/v1/connect/ca/configuration", string(body)); got.Code != http.StatusOK || got.Body.Len() > 0 {
		t.Fatalf("%d %s", got.Code, got.Body)
	}
	var roots wire.IndexedCARoots
	if err := json.Unmarshal(call(a, "GET", "/v1/connect/ca/roots", "").Body.Bytes(), &roots); err != nil || len(roots.Roots) != 2 {
		t.Errorf("roots %+v, %v", roots, err)
	}
	var leaf wire.IssuedCert
	if err := json.Unmarshal(call(a, "GET", "/v1/agent/connect/ca/leaf/web", "").Body.Bytes(), &leaf); err != nil || strings.Count(leaf.CertPEM, "BEGIN CERTIFICATE") != 2 {
		t.Errorf("the leaf lacks the cross-signed root certificate: %+v, %v", leaf, err)
	}
	if got := call(a, "GET", "/v1/connect/ca/configuration", "").Body.String(); strings.Contains(got, "PRIVATE KEY") {
		t.Errorf("the configuration shows the private key: %s", got)
	}
	for body, want := range map[string]int{`{"Provider":"vault"}`: http.StatusInternalServerError, `{`: http.StatusBadRequest} {
		if got := call(a, "PUT", "/v1/connect/ca/configuration", body); got.Code != want {
			t.Errorf("%s: %d %s", body, got.Code, got.Body)
		}
	}
}

func TestAuthorize(t *testing.T) {
	a := newTestAgent(t).api(t)
	for name, tt := range map[string]struct {
		body   string
		status int
		want   string
	}{
		"allowed":   {`{"Target":"web","ClientCertURI":"spiffe://x.consul/ns/default/dc/ny1/svc/db","ClientCertSerial":"s"}`, 200, `{"Authorized":true,"Reason":"Default behavior configured by ACLs"}`},
		"no_target": {`{"ClientCertURI":"spiffe://x.consul/ns/default/dc/ny1/svc/db"}`, 400, "Target service must be specified"},
		"no_uri":    {`{"Target":"web","ClientCertURI":"%zz"}`, 400, "ClientCertURI not a valid Connect identifier"},
		"no_id":     {`{"Target":"web","ClientCertURI":"spiffe://x"}`, 400, "ClientCertURI not a valid Service identifier"},
		"no_json":   {`{`, 400, "Request decode failed: unexpected EOF"},
	} {
		t.Run(name, func(t *testing.T) {
			if got := call(a, "POST", "/v1/agent/connect/authorize", tt.body); got.Code != tt.status || got.Body.String() != tt.want {
				t.Errorf("%d %s, want %d %s", got.Code, got.Body, tt.status, tt.want)
			}
		})
	}
}

// TestIntentionsOfPeers keeps a service of a cluster peer apart from our own of the same name on every route.
func TestIntentionsOfPeers(t *testing.T) {
	a := newTestAgent(t).api(t)
	const exact = "/v1/connect/intentions/exact?destination=db&source="
	authorize := `{"Target":"db","ClientCertURI":"spiffe://x.consul/ns/default/dc/dc1/svc/web","ClientCertSerial":"s"}`
	for _, tt := range []struct {
		name, request, body string
		status              int
		want                string // a part of the answer
	}{
		{"entry", "PUT /v1/config", `{"Kind":"service-intentions","Name":"db","JWT":{"Providers":[{"Name":"okta"}]},"Sources":[{"Name":"web","Peer":"east","Action":"allow","Description":"theirs"}]}`, 200, "true"},
		{"none_of_ours", "GET " + exact + "web", "", 404, "Intention not found"},
		{"put_ours", "PUT " + exact + "web", `{"Action":"deny"}`, 200, "true"},
		{"theirs", "GET " + exact + "peer:east/web", "", 200, `"SourcePeer":"east","SourceType":"consul","Action":"allow","JWT":{"Providers":[{"Name":"okta"}]}`},
		{"check_ours", "GET /v1/connect/intentions/check?destination=db&source=web", "", 200, `{"Allowed":false}`},
		{"check_theirs_needs_a_jwt", "GET /v1/connect/intentions/check?destination=db&source=peer:east/web", "", 200, `{"Allowed":false}`},
		{"check_another_peer", "GET /v1/connect/intentions/check?destination=db&source=peer:west/web&default-policy", "", 200, `{"Allowed":true,"DefaultPolicy":"allow"}`},
		{"authorize", "POST /v1/agent/connect/authorize", authorize, 200, `{"Authorized":false,"Reason":"Matched L4 intention: default/web`},
		{"match_source", "GET /v1/connect/intentions/match?by=source&name=web", "", 200, `{"web":[{"SourceNS":"default","SourceName":"web","DestinationNS":"default","DestinationName":"db","SourceType":"consul","Action":"deny"`},
		{"match_of_a_peer", "GET /v1/connect/intentions/match?by=source&name=peer:east/web", "", 500, "cannot specify a peer here"},
		{"change_theirs", "PUT " + exact + "peer:east/web", `{"Action":"allow","SourcePeer":"east","Description":"new"}`, 200, "true"},
		{"another_peer_in_the_body", "PUT " + exact + "web", `{"Action":"allow","SourcePeer":"east"}`, 400, "want source=peer:east/web"},
		{"with_an_id", "POST /v1/connect/intentions", `{"SourceName":"web","SourcePeer":"east","DestinationName":"db","Action":"allow"}`, 400, "SourcePeer field is not supported"},
		{"no_other_token", "PUT " + exact + "web", `{"Action":"allow","JWT":{"Providers":[]}}`, 500, "JWT applies to all sources"},
		{"delete_ours", "DELETE " + exact + "web", "", 200, "true"},
		{"theirs_stays", "GET " + exact + "peer:east/web", "", 200, `"Description":"new"`},
		{"delete_theirs", "DELETE " + exact + "peer:east/web", "", 200, "true"},
		{"nothing", "GET /v1/connect/intentions", "", 200, "[]"},
	} {
		method, target, _ := strings.Cut(tt.request, " ")
		if got := call(a, method, target, tt.body); got.Code != tt.status || !strings.Contains(got.Body.String(), tt.want) {
			t.Errorf("%s: %d %s, want %d %s", tt.name, got.Code, got.Body, tt.status, tt.want)
		}
	}
}

// TestDefaultIntentionPolicy denies what no intention matches.
func TestDefaultIntentionPolicy(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.Defaults = defaults.New(defaults.Settings{DenyIntentions: true})
	a := s.api(t)
	for path, want := range map[string]string{
		"/v1/connect/intentions/check?source=db&destination=web": `{"Allowed":false}`,
		"/v1/connect/intentions/check?source=ok&destination=web": `{"Allowed":true}`,
	} {
		if got := call(a, "PUT", "/v1/connect/intentions/exact?source=ok&destination=web", `{"Action":"allow"}`); got.Code != http.StatusOK {
			t.Fatalf("%d %s", got.Code, got.Body)
		}
		if got := call(a, "GET", path, "").Body.String(); got != want {
			t.Errorf("%s: %s, want %s", path, got, want)
		}
	}
	body := `{"Target":"web","ClientCertURI":"spiffe://x.consul/ns/default/dc/ny1/svc/db","ClientCertSerial":"s"}`
	if got, want := call(a, "POST", "/v1/agent/connect/authorize", body).Body.String(), `{"Authorized":false,"Reason":"Default behavior configured by ACLs"}`; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
