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

func TestFirstUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := Config{
			Enabled: true, Datacenter: "dc1", Tokens: new(messages.Published[messages.AgentTokens]),
			Remote: &Remote{Read: func(context.Context, *wire.ACLTokenGetRequest) (*wire.ACLTokenResponse, error) {
				return &wire.ACLTokenResponse{Token: &wire.ACLToken{AccessorID: "accessor"}}, nil
			}},
		}
		r := New(cfg)
		r.Accessor("known", time.Minute)
		if !r.FirstUse("new") || r.FirstUse("new") || r.FirstUse("known") || r.FirstUse("") {
			t.Error("only the first use of a new secret must be reported")
		}
		if got := r.Accessor("new", time.Minute); got != "accessor" {
			t.Errorf("the second use gets the accessor %q", got)
		}
		if cfg.Server = true; New(cfg).FirstUse("new") {
			t.Error("a server reports a first use, although it needs no lookup")
		}
	})
}
