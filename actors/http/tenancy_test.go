package http

import (
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/messages/identity/identitytest"
	"github.com/actor-consul/consul/messages/wire"
)

var pathVariable = regexp.MustCompile(`\{.*?\}`)

// TestForeignTenantsInRequests names a foreign tenant in the parameters and headers of every operation, and everywhere in its body.
func TestForeignTenantsInRequests(t *testing.T) {
	agent := newTestAgent(t)
	agent.cfg.Facts.Connect = true
	a, count := agent.withACLs(t), 0
	for _, group := range apiGroups() {
		for _, op := range group.Operations {
			request := strings.Replace(op.Request, "preview/{name}", "preview/builtin/service", 1)
			method, path, _ := strings.Cut(pathVariable.ReplaceAllString(request, clusterID), " ")
			wantRejected := func(query, body string, headers ...string) {
				count++
				if got := call(a, method, path+query, body, headers...); got.Code < 400 || !strings.Contains(got.Body.String(), "Consul Enterprise") {
					t.Errorf("%s%s %s %q: %.150s", op.Request, query, body, headers, statusAndBody(got))
				}
			}
			for _, query := range []string{"?ns=team", "?partition=team", "?ns=&ns=team"} {
				wantRejected(query, "")
			}
			wantRejected("", "", "X-Consul-Namespace", "team")
			wantRejected("", "", "X-Consul-Partition", "team")
			if len(op.Body) == 0 || op.Body[0].Type == nil || path == "/v1/config" {
				continue
			}
			for _, doc := range identitytest.Documents(op.Body[0].Type, "team") {
				body, _ := json.Marshal(doc)
				wantRejected("?source=a&destination=b", withRequiredFields(path, string(body)))
			}
		}
	}
	t.Logf("%d requests", count)
}

// withRequiredFields adds the fields that a route checks before the tenant.
func withRequiredFields(path, body string) string {
	switch {
	case strings.HasPrefix(path, "/v1/peering/"):
		return `{"PeerName":"p",` + body[1:]
	case path == "/v1/txn" && strings.Count(body, "{") == 1:
		return `[{"KV":{"Verb":"get","Key":"k"},` + body[2:]
	}
	return body
}

// TestForeignTenantsInConfigEntries does the same for every kind of config entry.
func TestForeignTenantsInConfigEntries(t *testing.T) {
	a, count := newTestAgent(t).api(t), 0
	rejection := regexp.MustCompile(`Consul Enterprise|config key`)
	for _, kind := range configentry.Kinds(func(k *configentry.Kind) bool {
		return k.Support != configentry.Unsupported && k.Support != configentry.LeaderOnly
	}) {
		blank, err := wire.NewConfigEntry(kind, "")
		if err != nil {
			t.Fatal(err)
		}
		for _, tenant := range []string{"team", "default", "*"} {
			for path, doc := range identitytest.Documents(reflect.TypeOf(blank), tenant) {
				fields := doc.(map[string]any)
				if fields["Kind"] = kind; kind != "mesh" {
					fields["Name"] = "web"
				}
				body, _ := json.Marshal(doc)
				got := statusAndBody(call(a, "PUT", "/v1/config", string(body)))
				if count++; tenant != "team" || path == "Services.Consumers.Partition" {
					if strings.Contains(got, "is a Consul Enterprise") {
						t.Errorf("%s is rejected: %s", body, got)
					}
				} else if !rejection.MatchString(got) {
					t.Errorf("%s: %s", body, got)
				}
			}
		}
	}
	t.Logf("%d requests", count)
}

func TestTenancyInRegistrations(t *testing.T) {
	a := newTestAgent(t).api(t)
	for fields, want := range map[string]int{
		`"Namespace":"default","Partition":""`:                                200,
		`"Meta":{"namespace":"team"},"Proxy":{"Config":{"Namespace":"team"}}`: 200,
		`"NAMESPACE":"team"`:                                       400,
		`"N\u0061mespace":"team"`:                                  400,
		`"EnterpriseMeta":{"Namespace":"team"}`:                    400,
		`"Proxy":{"upstreams":[{"destination_namespace":"team"}]}`: 400,
	} {
		if got := call(a, "PUT", "/v1/catalog/register", `{"Node":"n","Address":"10.0.0.1","Service":{"Service":"s",`+fields+`}}`); got.Code != want {
			t.Errorf("%s: %s", fields, statusAndBody(got))
		}
	}
}

func TestAuthorizeForeignCaller(t *testing.T) {
	a := newTestAgent(t).api(t)
	for tenant, want := range map[string]bool{"ns/default": true, "ns/team": false, "ap/team/ns/default": false} {
		got := call(a, "POST", "/v1/agent/connect/authorize", `{"Target":"db","ClientCertURI":"spiffe://td/`+tenant+`/dc/dc1/svc/web"}`)
		if !strings.Contains(got.Body.String(), fmt.Sprint(`"Authorized":`, want)) {
			t.Errorf("%s: %s", tenant, statusAndBody(got))
		}
	}
}
