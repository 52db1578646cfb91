package dispatch_test

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// newIssuingLeader returns a leader whose issuer responds only to the node "renewing".
func newIssuingLeader(t *testing.T) *server {
	sys := actortest.System(t)
	issuer := actortest.NewProbeFunc(t, sys, "issuer", func(ctx actor.Context) bool {
		if msg, ok := ctx.Message().(*credentialrpc.Sync); ok && msg.Request.Node == "renewing" {
			msg.Answer(credentialrpc.SyncResponse{})
		}
		return true
	})
	s := newConfiguredServer(t, func(cfg *dispatch.Config) {
		cfg.Features = []any{operations.NewCredentials(issuer.Address[messages.Issuer](sys), cfg.Raft)}
	})
	s.lead()
	return s
}

// syncFrom calls Credentials.Sync as port 8300 does for the address 10.0.0.host.
func (s *server) syncFrom(ctx context.Context, host byte, accessor, node string) error {
	return s.sendSync(ctx, host, accessor, &credentialrpc.SyncRequest{Node: node})
}

func (s *server) sendSync(ctx context.Context, host byte, accessor string, args *credentialrpc.SyncRequest) error {
	from := netip.AddrFrom4([4]byte{10, 0, 0, host})
	share := s.inv.Scheduler().Begin(fair.NewCaller(accessor, from, s.inv.IsUrgent(operations.CredentialsSync, args, accessor)), from, "sync")
	defer share.End()
	return dispatch.Do(ctx, s.inv.As(anonymous).Sharing(share), operations.CredentialsSync, args, new(credentialrpc.SyncResponse))
}

func TestRenewalsUnderRateLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newIssuingLeader(t)
		s.inv.Limit(messages.RequestLimits{Mode: "enforcing", WriteRate: 1})
		for range 50 {
			if err := s.syncFrom(t.Context(), 1, "agent", "renewing"); err != nil {
				t.Fatalf("a renewal counts as a write: %v", err)
			}
		}
		s.inv.Limit(messages.RequestLimits{Mode: "enforcing", ReadRate: 1})
		var err error
		for host := range byte(50) {
			err = s.syncFrom(t.Context(), host, "", "renewing")
		}
		if !errors.Is(err, wire.ErrRetryElsewhere) {
			t.Errorf("calls without a token are not limited: %v", err)
		}
		if err := s.syncFrom(t.Context(), 1, "agent", "renewing"); err != nil {
			t.Errorf("calls without a token starve a renewal: %v", err)
		}
	})
}

// TestJoinsUnderRateLimits sends calls without an ACL token while many addresses use up the read limit.
func TestJoinsUnderRateLimits(t *testing.T) {
	for name, tt := range map[string]struct {
		args   credentialrpc.SyncRequest
		served bool
	}{
		"join":                {credentialrpc.SyncRequest{JoinTokenID: "id", JoinSecret: "join"}, true},
		"expired certificate": {credentialrpc.SyncRequest{Secret: "node"}, true},
		"wrong secrets":       {credentialrpc.SyncRequest{Secret: "join", JoinTokenID: "id", JoinSecret: "node"}, false},
		"no secrets":          {},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newIssuingLeader(t)
			for _, record := range []*wire.SystemMetadataRequest{
				enroll.Nodes.Put("renewing", &enroll.Node{Name: "renewing", Identity: enroll.Identity("renewing", "node")}),
				enroll.Tokens.Put("id", &enroll.StoredToken{Hash: enroll.Hash("join")}),
			} {
				s.index++
				if err := s.store.Update(s.index, time.Now(), func(tx *state.Tx) error { return tx.SystemMetadataApply(record) }); err != nil {
					t.Fatal(err)
				}
			}
			s.inv.Limit(messages.RequestLimits{Mode: "enforcing", ReadRate: 1})
			for host := range byte(50) {
				_ = s.syncFrom(t.Context(), host, "", "renewing")
			}
			tt.args.Node = "renewing"
			if err := s.sendSync(t.Context(), 99, "", &tt.args); (err == nil) != tt.served {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

func TestOneCallerCannotFillTheIssuersQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, results := newIssuingLeader(t), make(chan error, 300)
		for range cap(results) {
			ctx, disconnect := context.WithCancel(t.Context())
			go func() { results <- s.syncFrom(ctx, 1, "", "waiting") }()
			synctest.Wait()
			disconnect()
		}
		if err := s.syncFrom(t.Context(), 1, "", "renewing"); !errors.Is(err, wire.ErrRetryLater) {
			t.Errorf("the busy caller is not rejected: %v", err)
		}
		if err := s.syncFrom(t.Context(), 2, "", "renewing"); err != nil {
			t.Errorf("a different caller is rejected: %v", err)
		}
		for range cap(results) {
			<-results
		}
	})
}
