package http

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/agent/audit"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages"
)

type auditedRequest struct {
	Endpoint string
	Objects  json.RawMessage
	Omitted  int `json:"objects_omitted"`
}

// withAuditLog adds an audit log to an API. The function returns the records since its last call, and their text.
func withAuditLog(t *testing.T, a *api) func() ([]auditedRequest, string) {
	file := new(bytes.Buffer)
	to, _ := actortest.Parent[messages.Audit](t, actortest.System(t), audit.New(audit.Config{Logger: zap.NewNop(), Out: file}), audit.Name)
	a.auditor = newAuditor(t.Context(), &Config{Logger: zap.NewNop(), Audit: to})
	return func() (all []auditedRequest, text string) {
		a.auditor.flush(t.Context())
		text = file.String()
		file.Reset()
		for line := range strings.Lines(text) {
			var record struct {
				Payload struct{ Request auditedRequest }
			}
			if err := json.Unmarshal([]byte(line), &record); err != nil {
				t.Fatalf("%v: %s", err, line)
			}
			all = append(all, record.Payload.Request)
		}
		return all, text
	}
}

// auditCases holds requests in order, and their objects without quotes. Each value is "hush", which is aHVzaA== in base64.
var auditCases = []struct{ request, body, want string }{
	{"PUT /v1/catalog/register",
		`{"Datacenter":"dc1","Node":"n","Address":"hush","Service":{"Service":"web","Meta":{"a":"hush"}},"Check":{"Name":"a","Notes":"hush"},"Checks":[{"CheckID":"b"}]}`,
		"{type:node,name:n,datacenter:dc1},{type:service,name:web,id:web},{type:check,id:a},{type:check,id:b}"},
	{"PUT /v1/txn", `[{"KV":{"Verb":"set","Key":"k","Value":"aHVzaA=="}},{"KV":{"Verb":"delete-tree"}},{"Node":{"Verb":"set","Node":{"Node":"m","Address":"hush"}}},
		{"Service":{"Verb":"set","Node":"m","Service":{"ID":"db-1","Service":"db"}}},{"Check":{"Verb":"delete","Check":{"Node":"n","CheckID":"a"}}}]`,
		"{type:key,verb:set,name:k},{type:key,verb:delete-tree},{type:node,verb:set,name:m},{type:service,verb:set,name:db,id:db-1,node:m},{type:check,verb:delete,id:a,node:n}"},
	{"PUT /v1/txn", `[{"KV":{"Verb":"get-tree","Key":"k"}}]`, "{type:key,verb:get-tree,name:k}"},
	{"PUT /v1/txn", `[{"KV":{"Verb":"set","Key":"k"`, ""},
	{"PUT /v1/kv/k", "hush", ""},
	{"PUT /v1/session/create", `{"Name":"lock","Node":"n","NodeChecks":[]}`, "{type:session,name:lock,id:UUID,node:n}"},
	{"PUT /v1/coordinate/update", `{"Node":"n"}`, "{type:node,name:n}"},
	{"PUT /v1/catalog/deregister", `{"Node":"n","ServiceID":"web"}`, "{type:service,id:web,node:n}"},
	{"PUT /v1/catalog/deregister", `{"Node":"n","CheckID":"b"}`, "{type:check,id:b,node:n}"},
	{"PUT /v1/catalog/deregister", `{"Node":"n"}`, "{type:node,name:n}"},
	{"PUT /v1/config", `{"Kind":"service-defaults","Name":"web","Meta":{"a":"hush"}}`, "{type:service-defaults,name:web}"},
	{"PUT /v1/agent/service/register", `{"Name":"web","ID":"web-1","Token":"hush"}`, "{type:service,name:web,id:web-1}"},
	{"PUT /v1/agent/check/register", `{"Name":"disk","TTL":"1m","Notes":"hush"}`, "{type:check,id:disk}"},
	{"POST /v1/connect/intentions", `{"SourceName":"a","DestinationName":"b","Action":"allow","Description":"hush"}`, "{type:intention,name:b,id:UUID,source:a}"},
	{"POST /v1/query", `{"Name":"near","Token":"hush","Service":{"Service":"web"}}`, "{type:query,name:near,id:UUID}"},
	{"PUT /v1/internal/service-virtual-ip", `{"Service":"web"}`, "{type:service,name:web}"},
	{"POST /v1/peering/token", `{"PeerName":"west"}`, "{type:peering,name:west}"},
	{"POST /v1/peering/establish", `{"PeerName":"east","PeeringToken":"hush"}`, "{type:peering,name:east}"},
}

func TestAuditNamesObjects(t *testing.T) {
	a := newTestAgent(t).api(t)
	records := withAuditLog(t, a)
	uuid := regexp.MustCompile(`[-0-9a-f]{36}`)
	for _, tt := range auditCases {
		method, path, _ := strings.Cut(tt.request, " ")
		response := call(a, method, path, tt.body)
		all, text := records()
		got := uuid.ReplaceAllString(strings.Trim(strings.ReplaceAll(string(all[0].Objects), `"`, ""), "[]"), "UUID")
		if got != tt.want || strings.Contains(text, "hush") || strings.Contains(text, "aHVzaA") {
			t.Errorf("%s: %s\nrecorded %swant %s", tt.request, statusAndBody(response), text, tt.want)
		}
	}
}

// A new write without a name in its path must name its object in the audit log, or be listed here.
func TestEveryWriteIsNamedInTheAuditLog(t *testing.T) {
	others := regexp.MustCompile(`^(GET|HEAD) |/$|/exact$` + // the URL has the name
		`|/v1/acl/|/join-tokens$` + // they need ACLs or a secure cluster
		`|/v1/(operator|snapshot|connect/ca)\b|/v1/agent/(leave|reload|maintenance)$` + // there is only one such object, or it is a secret
		`|/authorize$|/pprof/`) // it only reads
	for _, route := range Routes() {
		if !others.MatchString(route) && !slices.ContainsFunc(auditCases, func(c struct{ request, body, want string }) bool { return c.request == route }) {
			t.Errorf("%s is missing from auditCases", route)
		}
	}
}

func TestAuditOmitsOnlyTheNamesOfRejectedRequests(t *testing.T) {
	a := newTestAgent(t).api(t)
	records := withAuditLog(t, a)
	most := a.cfg.Limits.TxnMaxOps
	transaction := func(n int, verb string) string {
		ops := make([]string, n)
		for i := range ops {
			ops[i] = fmt.Sprintf(`{"KV":{"Verb":%q,"Key":"%03000d","Index":1}}`, verb, i)
		}
		return "[" + strings.Join(ops, ",") + "]"
	}
	for _, tt := range []struct {
		body                   string
		status, named, omitted int
	}{
		{transaction(most, "cas"), http.StatusConflict, 2, most - 2},
		{transaction(most, "set"), http.StatusOK, most, 0},
		{transaction(most, "get-or-empty"), http.StatusOK, 2, most - 2},
		{transaction(most+1, "set"), http.StatusRequestEntityTooLarge, 0, 0},
	} {
		status := call(a, "PUT", "/v1/txn", tt.body).Code
		all, _ := records()
		if named := bytes.Count(all[0].Objects, []byte("{")); status != tt.status || named != tt.named || all[0].Omitted != tt.omitted {
			t.Errorf("status %d with %d named and %d omitted, want %d, %d and %d", status, named, all[0].Omitted, tt.status, tt.named, tt.omitted)
		}
	}
	for _, status := range []int{0, http.StatusInternalServerError} { // the write may have succeeded
		r := &request{out: &writer{status: status}, objects: []audited{{Name: strings.Repeat("k", 2*maxRejectedNames)}}}
		if objects, size, _ := r.recordedObjects(); len(objects) != 1 || size < 2*maxRejectedNames {
			t.Errorf("status %d: %d objects of %d bytes", status, len(objects), size)
		}
		r.withoutToken = true
		if objects, _, omitted := r.recordedObjects(); len(objects) != 0 || omitted != 1 {
			t.Errorf("status %d without a token: %d objects, and %d omitted", status, len(objects), omitted)
		}
	}
}

func TestAuditNamesTheKeysOfAForm(t *testing.T) {
	a := keyPagesWithHistory(t)
	records := withAuditLog(t, a)
	openKVForm(a, "kv/?do=import").send("file", `[{"key":"shop/price","value":"aHVzaA=="}]`).send()
	wantKey(t, a, "shop/price", "hush", 0)
	all, text := records()
	named := func(r auditedRequest) bool {
		return strings.HasPrefix(r.Endpoint, "/v1/txn") && bytes.Contains(r.Objects, []byte(`"name":"shop/price"`))
	}
	if !slices.ContainsFunc(all, named) || strings.Contains(text, "aHVzaA") {
		t.Error(text)
	}
}
