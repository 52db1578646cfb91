package aclresolver

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestAccessorWaitsOnlyOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lookups atomic.Int64
		r := New(Config{
			Enabled: true, Datacenter: "dc1", Tokens: new(messages.Published[messages.AgentTokens]),
			Remote: &Remote{Read: func(_ context.Context, args *wire.ACLTokenGetRequest) (*wire.ACLTokenResponse, error) {
				lookups.Add(1)
				time.Sleep(time.Second)
				if args.TokenID != "secret-0" && args.TokenID != "new" {
					return nil, wire.ErrACLNotFound
				}
				return &wire.ACLTokenResponse{Token: &wire.ACLToken{AccessorID: "accessor"}}, nil
			}},
		})
		for i := range 1000 {
			if got := r.Accessor(fmt.Sprint("secret-", i), 0); got != "" {
				t.Fatalf("before any response: %q", got)
			}
		}
		time.Sleep(time.Hour)
		if got := r.Accessor("secret-0", 0); got != "accessor" || lookups.Load() != maxLookups {
			t.Errorf("accessor %q after %d lookups", got, lookups.Load())
		}
		if got := r.Accessor("new", time.Minute); got != "accessor" {
			t.Errorf("a caller that waits gets %q", got)
		}
	})
}

func TestLearnStoresOnlyNewTokens(t *testing.T) {
	r := New(Config{
		Enabled: true, Datacenter: "dc1", Tokens: new(messages.Published[messages.AgentTokens]),
		Remote: &Remote{Read: func(context.Context, *wire.ACLTokenGetRequest) (*wire.ACLTokenResponse, error) {
			return nil, wire.ErrACLNotFound
		}},
	})
	r.Accessor("deleted", time.Minute)
	for _, tt := range []struct {
		secret, sent string
		local, isNew bool
		want         string
	}{
		{"new", "new", false, true, "accessor"},
		{"deleted", "deleted", false, false, ""},
		{"mistaken", "new", false, true, ""},
		{"foreign", "foreign", true, true, ""},
	} {
		isNew := r.IsNew(tt.secret)
		r.Learn(tt.secret, &wire.ACLTokenResponse{Token: &wire.ACLToken{AccessorID: "accessor", SecretID: tt.sent, Local: tt.local}, SourceDatacenter: "dc2"})
		if got := r.Accessor(tt.secret, time.Minute); isNew != tt.isNew || got != tt.want || r.IsNew(tt.secret) {
			t.Errorf("%+v: new %t, accessor %q", tt, isNew, got)
		}
	}
}
