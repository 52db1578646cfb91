package endpoint

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// keyReader may read and list the keys below a/, and nothing else.
type keyReader struct{}

// Allows implements acl.Rights.
func (keyReader) Allows(r acl.Right) bool {
	return r.Resource == acl.KeyResource && (r.Access == acl.ListPrefix || r.Access == acl.Read && strings.HasPrefix(r.Name, "a/"))
}

func TestKeyHistoryRights(t *testing.T) {
	s := testStore(t)
	s.KeepHistory(1<<20, "a/")
	write(t, s, func(tx *state.Tx) error {
		return tx.ACLTokenSet(&wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{{AccessorID: idA, SecretID: idSess, Description: "CI"}}})
	})
	write(t, s, func(tx *state.Tx) error {
		tx.SetOrigin(noon, idSess)
		tx.KVSSet(&wire.DirEntry{Key: "a/1", Value: []byte("new")})
		tx.KVSDelete("secret/x")
		return nil
	})
	for _, tt := range []struct {
		rights acl.Rights
		args   wire.KeyHistoryRequest
		want   string
	}{
		{acl.Everything, wire.KeyHistoryRequest{Key: "a/1", Values: true}, "a/1=new by CI;a/1=v;"},
		{acl.Everything, wire.KeyHistoryRequest{Recurse: true, Values: true}, "secret/x= by CI;a/1= by CI;"},
		{acl.Everything, wire.KeyHistoryRequest{Key: "secret/x"}, "secret/x= by CI;secret/x=;"},
		{acl.Everything, wire.KeyHistoryRequest{Key: "secret/x", Values: true}, "not kept"},
		{keyReader{}, wire.KeyHistoryRequest{Key: "secret/x", Values: true}, "denied"},
		{allowOnly{"a/1": true}, wire.KeyHistoryRequest{Key: "a/1", Values: true}, "a/1=new;a/1=v;"},
		{keyReader{}, wire.KeyHistoryRequest{Key: "a/1"}, "a/1=;a/1=;"},
		{keyReader{}, wire.KeyHistoryRequest{Key: "a/1", Values: true}, "denied"},
		{keyReader{}, wire.KeyHistoryRequest{Key: "secret/x"}, "denied"},
		{keyReader{}, wire.KeyHistoryRequest{Recurse: true, Values: true}, "a/1=;"},
	} {
		var reply wire.KeyHistory
		got := ""
		if err := kvHistory(&Env{View: s.View(), Rights: tt.rights}, &tt.args, &reply); errors.Is(err, ErrValuesNotKept) {
			got = "not kept"
		} else if err != nil {
			got = "denied"
		}
		for _, v := range reply.Versions {
			if got += v.Key + "=" + string(v.Value); v.Author != nil {
				got += " by " + v.Author.Description
			}
			got += ";"
		}
		equal(t, fmt.Sprintf("%T %+v", tt.rights, tt.args), got, tt.want)
	}
}

func TestHealthHistory(t *testing.T) {
	s := state.NewStore()
	s.KeepHistory(0)
	for _, step := range []struct {
		at           time.Duration
		node, status string
	}{
		{0, "n1", "passing"}, {0, "n2", "passing"},
		// One after the other: the service is never down.
		{61 * time.Second, "n1", "critical"}, {62 * time.Second, "n1", "passing"}, {63 * time.Second, "n2", "critical"}, {64 * time.Second, "n2", "passing"},
		{3 * time.Minute, "n1", "critical"}, {4 * time.Minute, "n2", "critical"}, {5 * time.Minute, "n2", "passing"}, {6 * time.Minute, "n1", ""},
	} {
		write(t, s, func(tx *state.Tx) error {
			if tx.SetOrigin(noon.Add(step.at), ""); step.status == "" {
				tx.DeleteNode(step.node)
				return nil
			}
			return tx.EnsureRegistration(&wire.RegisterRequest{
				Node: step.node, Address: "10.0.0.1", Service: &wire.NodeService{ID: "w", Service: "web"},
				Check: &wire.HealthCheck{Node: step.node, CheckID: "c", Status: step.status, Output: "why"},
			})
		})
	}
	for _, tt := range []struct {
		rights  acl.Rights
		service string
		after   time.Duration
		want    string // the minutes of the services and the instances, and the number of changes
	}{
		{acl.Everything, "WEB", 8 * time.Minute, "pwpwccwpp n1:pcpcccc-- n2:pcppccppp 10"},
		{acl.Everything, "", 8 * time.Minute, "pwpwccwpp 0"},
		{allowOnly{"web": true, "n2": true}, "web", 8 * time.Minute, "pcppccppp n2:pcppccppp 5"},
		{allowOnly{"n2": true}, "", 8 * time.Minute, "0"},
		{acl.Everything, "web", 2 * time.Hour, strings.Repeat("p", 60) + " 0"},
	} {
		var reply wire.IndexedHealthHistory
		errorIs(t, healthHistory(&Env{View: s.View(), Rights: tt.rights, Now: noon.Add(tt.after)}, &wire.ServiceSpecificRequest{ServiceName: tt.service}, &reply), "")
		h, got := reply.History, ""
		for _, hour := range append(h.Services, h.Instances...) {
			got += strings.TrimPrefix(hour.Node+":", ":") + strings.TrimPrefix(hour.Minutes, strings.Repeat("?", h.Unknown)) + " "
		}
		equal(t, fmt.Sprint(tt.rights, tt.service), fmt.Sprint(got, len(h.Changes)), tt.want)
	}
}
