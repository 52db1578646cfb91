package http

import (
	"strings"
	"testing"
	"time"

	consulapi "github.com/hashicorp/consul/api"
	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/messages/wire"
)

// TestPeerNotationInIntentionNames checks that no route stores peer:PEER/SERVICE as a name, and that stored names can be removed.
func TestPeerNotationInIntentionNames(t *testing.T) {
	const (
		id     = "aaaaaaaa-0000-4000-8000-000000000000"
		byID   = "/v1/connect/intentions/" + id
		deny   = `{"SourceName":"peer:east/web","DestinationName":"db","Action":"deny"}`
		entry  = `{"Kind":"service-intentions","Name":"db","Sources":[`
		group  = `{"SourceName":"web","SourceSamenessGroup":"all","DestinationName":"db","Action":"allow"}`
		remedy = "set Peer and Name separately"
	)
	s := newTestAgent(t)
	now := time.Now()
	stored, err := wire.Encode(wire.ConfigEntryRequestType, &wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: &wire.ServiceIntentions{
		Kind: wire.IntentionKind, Name: "db", Sources: []*consulapi.SourceIntention{
			{Name: "peer:east/web", Action: "allow", Type: "consul", LegacyID: id, LegacyCreateTime: &now, LegacyUpdateTime: &now},
			{Name: "peer:west/web", Action: "allow", Type: "consul"},
			{Name: "web", Peer: "west", Action: "allow", Type: "consul"},
			{Name: "peer:south/web", Action: "allow", Type: "consul"},
		},
	}})
	if err != nil {
		t.Fatal(err)
	}
	s.fsm.Apply(&raft.Log{Index: 1, Data: stored})
	a := s.api(t)
	for _, tt := range []struct {
		name, request, body string
		status              int
		want                string // a part of the response
	}{
		{"create", "POST /v1/connect/intentions", deny, 400, remedy},
		{"update", "PUT " + byID, deny, 400, remedy},
		{"destination", "POST /v1/connect/intentions", `{"SourceName":"web","DestinationName":"peer:east/db","Action":"deny"}`, 400, "not a local service"},
		{"new_source", "PUT /v1/config", entry + `{"Name":"peer:north/web","Action":"deny"}]}`, 500, remedy},
		{"new_action", "PUT /v1/config", entry + `{"Name":"peer:west/web","Action":"deny"}]}`, 500, remedy},
		{"read_stored", "GET " + byID, "", 200, `"SourceName":"peer:east/web"`},
		{"read_stored_by_name", "GET /v1/connect/intentions/exact?destination=db&source=peer:east/web", "", 200, `"SourceName":"peer:east/web"`},
		{"delete_stored_by_id", "DELETE " + byID, "", 200, "true"},
		{"add_replacement", "PUT /v1/connect/intentions/exact?destination=db&source=peer:east/web", deny, 200, "true"},
		{"replace_stored", "PUT /v1/connect/intentions/exact?destination=db&source=peer:south/web", deny, 200, "true"},
		{"replaced", "GET /v1/connect/intentions?filter=SourceName+matches+south", "", 200, "[]"},
		{"sameness_group", "POST /v1/connect/intentions", group, 500, "Enterprise"},
		{"sameness_group_by_name", "PUT /v1/connect/intentions/exact?destination=db&source=web", group, 500, "Enterprise"},
		{"replacement_stays", "GET /v1/connect/intentions/check?destination=db&source=peer:east/web", "", 200, `{"Allowed":false}`},
		{"delete_stored_by_name", "DELETE /v1/connect/intentions/exact?destination=db&source=peer:west/web", "", 200, "true"},
		{"no_longer_stored", "PUT /v1/config", entry + `{"Name":"peer:west/web","Action":"allow"}]}`, 500, remedy},
		{"delete_stored_by_entry", "PUT /v1/config", entry + `{"Name":"web","Peer":"west","Action":"deny"}]}`, 200, "true"},
	} {
		method, target, _ := strings.Cut(tt.request, " ")
		if got := call(a, method, target, tt.body); got.Code != tt.status || !strings.Contains(got.Body.String(), tt.want) {
			t.Errorf("%s: %d %s, want %d %s", tt.name, got.Code, got.Body, tt.status, tt.want)
		}
	}
}
