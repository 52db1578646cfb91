package http

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// casObject is an object that supports cas. url ends in ? or &, and body has a %s for the description.
type casObject struct{ url, body string }

type casState struct {
	ID, AccessorID, Description string
	ModifyIndex                 uint64
}

func readCAS(t *testing.T, a *api, method, url, body string) (s casState) {
	t.Helper()
	if got := call(a, method, url, body); json.Unmarshal(got.Body.Bytes(), &s) != nil {
		t.Fatalf("%s %s: %s", method, url, statusAndBody(got))
	}
	return s
}

// casObjects creates one object of each kind, in an order in which they can be deleted.
func casObjects(t *testing.T, a *api) (all []casObject) {
	const method = `{"Name":"m","Type":"jwt","Config":{"JWKSURL":"https://ci.example"},"Description":"%s"}`
	readCAS(t, a, "PUT", "/v1/acl/auth-method?cas=0", method)
	for path, body := range map[string]string{
		"acl/token":          `{"Description":"%s"}`,
		"acl/policy":         `{"Name":"p","Description":"%s"}`,
		"acl/role":           `{"Name":"r","Description":"%s"}`,
		"acl/binding-rule":   `{"AuthMethod":"m","BindType":"role","BindName":"r","Description":"%s"}`,
		"connect/intentions": `{"SourceName":"a","DestinationName":"b","Action":"deny","Description":"%s"}`,
	} {
		verb := "PUT"
		if path == "connect/intentions" {
			verb = "POST"
		}
		s := readCAS(t, a, verb, "/v1/"+path, body)
		all = append(all, casObject{"/v1/" + path + "/" + s.ID + s.AccessorID + "?", body})
	}
	exact := casObject{"/v1/connect/intentions/exact?source=web&destination=db&", `{"Action":"allow","Description":"%s"}`}
	call(a, "PUT", exact.url+"cas=0", exact.body)
	return append(all, exact, casObject{"/v1/acl/auth-method/m?", method})
}

func TestCAS(t *testing.T) {
	a := newTestAgent(t).withACLs(t)
	for _, o := range casObjects(t, a) {
		want := func(method, cas string, status int) {
			t.Helper()
			if got := call(a, method, o.url+"cas="+cas, fmt.Sprintf(o.body, cas)); got.Code != status {
				t.Errorf("%s %scas=%s: %s, want %d", method, o.url, cas, statusAndBody(got), status)
			}
		}
		first := fmt.Sprint(readCAS(t, a, "GET", o.url, "").ModifyIndex)
		want("PUT", first, http.StatusOK)
		for _, method := range []string{"PUT", "DELETE"} {
			want(method, first, http.StatusConflict)
			want(method, "0", http.StatusConflict)
			want(method, "", http.StatusBadRequest)
			want(method, "-1", http.StatusBadRequest)
		}
		stored := readCAS(t, a, "GET", o.url, "")
		if stored.Description != first {
			t.Errorf("%s has the description %q, want %q", o.url, stored.Description, first)
		}
		want("DELETE", fmt.Sprint(stored.ModifyIndex), http.StatusOK)
		want("PUT", fmt.Sprint(stored.ModifyIndex), http.StatusConflict)
		want("DELETE", fmt.Sprint(stored.ModifyIndex), http.StatusConflict)
	}
	for _, s := range []exchange{
		{request: "PUT /v1/acl/token/x/clone?cas=1", body: `{}`, status: 400, want: "This endpoint does not support cas"},
		{request: "PUT /v1/acl/role?cas=9", body: `{"Name":"r","Policies":[{"Name":"none"}]}`, status: 400, want: `No such ACL policy with name "none"`},
		{request: "PUT /v1/connect/intentions/exact?source=a&destination=db", body: `{"Action":"deny"}`, status: 200, want: "true"},
		{request: "PUT /v1/connect/intentions/exact?source=b&destination=db&cas=0", body: `{"Action":"deny"}`, status: 200, want: "true"},
		{request: "PUT /v1/connect/intentions/exact?source=c&destination=DB", body: `{"Action":"deny"}`, status: 400, want: `"db" already has intentions`},
	} {
		method, url, _ := strings.Cut(s.request, " ")
		if got := call(a, method, url, s.body); got.Code != s.status || !strings.HasPrefix(got.Body.String(), s.want) {
			t.Errorf("%s: %s, want %d %s", s.request, statusAndBody(got), s.status, s.want)
		}
	}
}

// TestConcurrentCAS checks that one of several writers wins, and that none overwrites a concurrent write without cas.
func TestConcurrentCAS(t *testing.T) {
	a := newTestAgent(t).withACLs(t)
	for _, o := range casObjects(t, a) {
		for round := range 40 {
			url, plain := fmt.Sprint(o.url, "cas=", readCAS(t, a, "GET", o.url, "").ModifyIndex), round%2 == 1
			var writers sync.WaitGroup
			var won atomic.Int32
			for i := range 6 {
				writers.Go(func() {
					if plain && i == round/2%6 {
						call(a, "PUT", o.url, fmt.Sprintf(o.body, "plain"))
					} else if call(a, "PUT", url, fmt.Sprintf(o.body, fmt.Sprint(round))).Code == http.StatusOK {
						won.Add(1)
					}
				})
			}
			writers.Wait()
			if last := readCAS(t, a, "GET", o.url, "").Description; won.Load() > 1 || plain && last != "plain" || !plain && won.Load() != 1 {
				t.Fatalf("%s, round %d: %d writers won, and the description is %q", o.url, round, won.Load(), last)
			}
		}
	}
}

// TestCASIsNeverIgnored checks that ?cas fails if the server cannot compare the index: it is too old, runs Consul, or is in a secondary
// datacenter.
func TestCASIsNeverIgnored(t *testing.T) {
	s := newTestAgent(t)
	objects := casObjects(t, s.withACLs(t))
	consul := new(messages.Published[messages.Routes])
	server := oneServer().Load().Servers["dc1"][0]
	server.Consul = true
	consul.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {server}}})
	for name, tt := range map[string]struct {
		cfg    dispatch.Config
		status int
		calls  int
	}{
		"older":     {dispatch.Config{Client: true, Routes: oneServer()}, http.StatusNotImplemented, 1},
		"Consul":    {dispatch.Config{Client: true, Routes: consul}, http.StatusNotImplemented, 0},
		"secondary": {dispatch.Config{ACL: endpoint.ACLSettings{Enabled: true, PrimaryDatacenter: "main"}}, http.StatusBadRequest, 0},
	} {
		calls := 0
		tt.cfg.Datacenter, tt.cfg.View, tt.cfg.Status = "dc1", s.fsm.View, &s.status
		tt.cfg.Call = func(_ context.Context, _, method string, _ wire.Request, _ any) error {
			if calls++; !strings.HasSuffix(method, "CAS") {
				return nil
			}
			return wire.RemoteError("rpc error making call: rpc: can't find method " + method)
		}
		s.cfg.Invoker = dispatch.New(tt.cfg)
		for _, o := range objects {
			calls = 0
			if got := call(s.api(t), "DELETE", o.url+"cas=5", ""); got.Code != tt.status || calls != tt.calls {
				t.Errorf("%s, %s: %s after %d calls", name, o.url, statusAndBody(got), calls)
			}
		}
	}
}
