package endpoint

import (
	"bytes"
	"net/netip"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestInvalidChainWithConsulFollower(t *testing.T) {
	router := &api.ServiceRouterConfigEntry{Kind: api.ServiceRouter, Name: "web"} // invalid, because web uses TCP
	resolver := &api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: "web"}
	store := state.NewStore()
	if err := store.Update(1, time.Time{}, func(tx *state.Tx) error {
		for _, e := range []wire.ConfigEntry{router, resolver} {
			if _, err := tx.ConfigEntryApply(&wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: e}); err != nil {
				return err
			}
		}
		return tx.IntentionApply(&wire.IntentionRequest{Op: wire.IntentionDeleteAll}) // enables the checks
	}); err != nil {
		t.Fatal(err)
	}
	env := &Env{View: store.View(), Rights: acl.Everything, LAN: new(messages.Published[messages.PoolView])}
	for status, withConsul := range map[messages.MemberStatus]bool{messages.MemberFailed: true, messages.MemberLeft: false} {
		tags := map[string]string{"role": "consul", "port": "8300", "build": "1.16.4:a", "ft_fs": "1"}
		env.LAN.Publish(&messages.PoolView{Members: []messages.Member{{Addr: netip.MustParseAddr("10.0.0.1"), Status: status, Tags: tags}}})
		for _, m := range []WriteMethod{&ConfigEntryApply, &ConfigEntryDelete} {
			r := &wire.ConfigEntryRequest{Entry: resolver, WithConsul: !withConsul}
			_, proposed := m.PrepareAny(env, r, m.NewReply())
			if applied := env.View.ConfigSandbox().Apply(r); (proposed != nil) != withConsul || (applied != nil) != withConsul {
				t.Errorf("%s, with Consul %t: the leader returns %v, and the state %v", m.Name(), withConsul, proposed, applied)
			}
		}
		repair := &wire.ConfigEntryRequest{Entry: &api.ProxyConfigEntry{Kind: api.ProxyDefaults, Name: "global", Config: map[string]any{"protocol": "http"}}}
		if _, err := prepareEntry(env, repair, new(bool)); err != nil || env.View.ConfigSandbox().Apply(repair) != nil {
			t.Errorf("with Consul %t: the repair is rejected: %v", withConsul, err)
		}
		if data, err := repair.MarshalBinary(); err != nil || bytes.Contains(data, []byte("\xa8Protocol\xa4http")) != withConsul {
			t.Errorf("with Consul %t: the log entry is %q: %v", withConsul, data, err)
		}
	}
}

// TestOwnEntriesAreRecognized fails if a client upgrade makes the encoding of a kind look like Consul's.
func TestOwnEntriesAreRecognized(t *testing.T) {
	for _, kind := range configentry.Kinds(func(k *configentry.Kind) bool { return !wire.UnknownToConsul(k.Name) }) {
		e, _ := wire.NewConfigEntry(kind, "a") // MarshalBinary rejects nil
		data, err := (&wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: e}).MarshalBinary()
		var r wire.ConfigEntryRequest
		if err != nil || r.UnmarshalBinary(data) != nil || r.ChainRules() != wire.OwnChainRules {
			t.Errorf("%s: rules %d, error %v", kind, r.ChainRules(), err)
		}
	}
}

// A Consul leader keeps a bound-api-gateway while any chain with intentions is invalid. Our leaders delete it.
func TestDeletingBoundGatewayWithInvalidChain(t *testing.T) {
	bound := func(fields ...string) wire.ConfigEntry {
		all := map[string]any{"Kind": wire.BoundAPIGateway, "Name": "edge", "ModifyIndex": 1}
		for _, name := range fields {
			all[name] = nil
		}
		e, err := wire.NewOpaqueConfigEntry(all)
		if err != nil {
			t.Fatal(err)
		}
		return e
	}
	store := state.NewStore()
	if err := store.Update(1, time.Time{}, func(tx *state.Tx) error {
		for _, e := range []wire.ConfigEntry{
			&api.ServiceRouterConfigEntry{Kind: api.ServiceRouter, Name: "web"}, &wire.ServiceIntentions{Kind: api.ServiceIntentions, Name: "web"}, bound(),
		} {
			if _, err := tx.ConfigEntryApply(&wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: e}); err != nil {
				return err
			}
		}
		return tx.SystemMetadataApply(&wire.SystemMetadataRequest{Op: wire.SystemMetadataUpsert, Entry: &wire.SystemMetadataEntry{Key: wire.MetadataIntentionFormat, Value: wire.IntentionsInConfigEntries}})
	}); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		op    wire.ConfigEntryOp
		entry wire.ConfigEntry
		kept  bool
	}{
		"Consul's leader":   {wire.ConfigEntryDeleteCAS, bound("Listeners", "Services"), true},
		"our leader":        {wire.ConfigEntryDelete, bound("Listeners", "Services"), false},
		"our API, with cas": {wire.ConfigEntryDeleteCAS, bound(), false},
	} {
		data, err := (&wire.ConfigEntryRequest{Op: c.op, Entry: c.entry}).MarshalBinary()
		var r wire.ConfigEntryRequest
		if err != nil || r.UnmarshalBinary(data) != nil {
			t.Fatalf("%s: the log entry is %q: %v", name, data, err)
		}
		if err := store.View().ConfigSandbox().Apply(&r); (err != nil) != c.kept {
			t.Errorf("%s: the state returns %v", name, err)
		}
	}
}
