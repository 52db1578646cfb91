package http

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// newKeyringAgent returns a testAgent with gossip keys, and the keyring operations that its pools and
// those of a second datacenter received. With a fault, the pools of this agent fail.
func newKeyringAgent(t *testing.T, fault error) (*testAgent, *[]string) {
	s := newTestAgent(t)
	calls := new([]string)
	for name, member := range map[string]string{"gossip-wan": "n1.dc1", "gossip-lan": "n1"} {
		s.handlers[name] = func(ctx actor.Context) bool {
			msg, ok := ctx.Message().(*messages.ChangeKeyring)
			if !ok {
				return false
			}
			*calls = append(*calls, fmt.Sprintf("%s %s %s %d", name, msg.Verb, msg.Key.Reveal(), msg.RelayFactor))
			got := messages.KeyringChanged{NumNodes: 1, NumResp: 1, Keys: map[string]int{"k": 1}, PrimaryKeys: map[string]int{"k": 1}}
			if fault != nil {
				got = messages.KeyringChanged{NumNodes: 1, NumErr: 1, Messages: map[string]string{member: "Keyring is empty (encryption not enabled)"}}
			}
			msg.Settle(got, fault)
			return true
		}
	}
	var routes messages.Published[messages.Routes]
	routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc2": {{Name: "x", Datacenter: "dc2"}}}})
	s.cfg.Invoker = dispatch.New(dispatch.Config{
		Datacenter: "dc1", View: s.fsm.View, Status: &s.status, WAN: &s.wan, GossipLAN: s.cfg.GossipLAN, GossipWAN: s.cfg.GossipWAN, Routes: &routes,
		Call: func(_ context.Context, _, _ string, args wire.Request, reply any) error {
			q := args.(*wire.KeyringRequest)
			*calls = append(*calls, fmt.Sprintf("%s %s %s %d", q.Datacenter, q.Operation, q.Key, q.RelayFactor))
			keys := map[string]int{"k": 5}
			reply.(*wire.KeyringResponses).Responses = []*wire.KeyringResponse{{Datacenter: "dc2", Keys: keys, PrimaryKeys: keys, NumNodes: 5}}
			return nil
		},
	})
	return s, calls
}

func TestKeyring(t *testing.T) {
	const listed = `[{"WAN":true,"Datacenter":"dc1","Segment":"","Keys":{"k":1},"PrimaryKeys":{"k":1},"NumNodes":1},` +
		`{"WAN":false,"Datacenter":"dc1","Segment":"","Keys":{"k":1},"PrimaryKeys":{"k":1},"NumNodes":1}`
	const far = `,{"WAN":false,"Datacenter":"dc2","Segment":"","Keys":{"k":5},"PrimaryKeys":{"k":5},"NumNodes":5}]`
	all := func(what string) []string { return []string{"gossip-wan " + what, "gossip-lan " + what, "dc2 " + what} }
	tests := []struct {
		name, request, body string
		fault               error
		status              int
		want                string
		calls               []string
	}{
		{name: "list", request: "GET ", status: 200, want: listed + far, calls: all("list  0")},
		{name: "list_local", request: "GET ?local-only=true", status: 200, want: "[" + listed[strings.Index(listed, `{"WAN":false`):] + "]", calls: []string{"gossip-lan list  0"}},
		{name: "install", request: "POST ?relay-factor=3", body: `{"Key":"x"}`, status: 200, calls: all("install x 3")},
		{name: "use", request: "PUT ", body: `{"Key":"x"}`, status: 200, calls: all("use x 0")},
		{name: "remove", request: "DELETE ", body: `{"Key":"x"}`, status: 200, calls: all("remove x 0")},
		{name: "encryption_disabled", request: "GET ", fault: errors.New("1/1 nodes reported failure"), status: 500, calls: all("list  0"),
			want: "4 errors occurred:\n\t* WAN error: 1/1 nodes reported failure\n\t* n1.dc1: Keyring is empty (encryption not enabled)\n\t* dc1 (LAN) error: 1/1 nodes reported failure\n\t* n1: Keyring is empty (encryption not enabled)\n\n"},
		{name: "managed", request: "GET ?local-only=true", fault: messages.ErrManagedKeys, status: 400, want: messages.ErrManagedKeys.Error(),
			calls: []string{"gossip-lan list  0"}},
		{name: "no_body", request: "PUT ", status: 400, want: "Request decode failed: EOF"},
		{name: "invalid_relay_factor", request: "GET ?relay-factor=6", status: 400, want: "Error parsing relay factor: Relay factor must be in range: [0, 5]"},
		{name: "relay_factor_not_a_number", request: "GET ?relay-factor=x", status: 400, want: `Error parsing relay factor: strconv.Atoi: parsing "x": invalid syntax`},
		{name: "invalid_local", request: "GET ?local-only=x", status: 400, want: `Error parsing local-only: strconv.ParseBool: parsing "x": invalid syntax`},
		{name: "use_local", request: "PUT ?local-only=true", body: `{"Key":"x"}`, status: 400, want: "Error validating local-only: argument 'local-only' is only valid for list requests"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s, calls := newKeyringAgent(t, tt.fault)
			method, query, _ := strings.Cut(tt.request, " ")
			got := call(s.api(t), method, "/v1/operator/keyring"+query, tt.body)
			if got.Code != tt.status || got.Body.String() != tt.want {
				t.Errorf("%d %s\nwant %d %s", got.Code, got.Body, tt.status, tt.want)
			}
			if !reflect.DeepEqual(append([]string(nil), *calls...), tt.calls) {
				t.Errorf("the pools received %q, want %q", *calls, tt.calls)
			}
		})
	}
}

// TestKeyringOfClientAgent checks that a client agent has a server list the keys.
func TestKeyringOfClientAgent(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.Facts.Server = false
	var routes messages.Published[messages.Routes]
	routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {{Name: "s1", Datacenter: "dc1"}}}})
	s.cfg.Invoker = dispatch.New(dispatch.Config{
		Datacenter: "dc1", Client: true, View: s.fsm.View, Status: &s.status, Routes: &routes,
		Call: func(_ context.Context, _, method string, _ wire.Request, reply any) error {
			if method != dispatch.KeyringOperation.Name() {
				t.Errorf("called %s", method)
			}
			reply.(*wire.KeyringResponses).Responses = []*wire.KeyringResponse{{Datacenter: "dc1", Keys: map[string]int{"k": 2}, NumNodes: 2}}
			return nil
		},
	})
	got := call(s.api(t), "GET", "/v1/operator/keyring", "")
	if got.Code != http.StatusOK || !strings.Contains(got.Body.String(), `"Keys":{"k":2}`) {
		t.Errorf("%d %s", got.Code, got.Body)
	}
}

func TestOfficialKeyringClient(t *testing.T) {
	s, calls := newKeyringAgent(t, nil)
	op := officialClient(t, s).Operator()
	rings, err := op.KeyringList(nil)
	if err != nil || len(rings) != 3 || !rings[0].WAN || rings[1].Keys["k"] != 1 || rings[1].NumNodes != 1 {
		t.Errorf("list: %+v, %v", rings, err)
	}
	if err := errors.Join(op.KeyringInstall("x", nil), op.KeyringUse("x", nil), op.KeyringRemove("x", nil)); err != nil {
		t.Error(err)
	}
	if len(*calls) != 12 {
		t.Errorf("the pools received %q", *calls)
	}
}

// TestKeysAreNotLogged checks that the log does not have a key that was refused.
func TestKeysAreNotLogged(t *testing.T) {
	s, _ := newKeyringAgent(t, errors.New("no"))
	got := call(s.api(t), "PUT", "/v1/operator/keyring", `{"Key":"very-secret"}`)
	if got.Code != http.StatusInternalServerError {
		t.Errorf("%d %s", got.Code, got.Body)
	}
	for _, line := range s.logs.All() {
		if strings.Contains(fmt.Sprint(line.Message, line.ContextMap()), "very-secret") {
			t.Errorf("the log has the key: %v", line)
		}
	}
}
