package state

import (
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// TestEntriesOfEarlierReleases: an earlier release has stored entries that do not fit together.
// They stay, and can be mended one by one.
func TestEntriesOfEarlierReleases(t *testing.T) {
	f := newFixture(t)
	write := func(e wire.ConfigEntry) error {
		return f.try(func(tx *Tx) error {
			_, err := tx.ConfigEntryApply(&wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: e})
			return err
		})
	}
	splitter := func(name string) *api.ServiceSplitterConfigEntry {
		return &api.ServiceSplitterConfigEntry{Kind: api.ServiceSplitter, Name: name, Splits: []api.ServiceSplit{{Weight: 100}}}
	}
	defaults := func(name, protocol string) *api.ServiceConfigEntry {
		return &api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: name, Protocol: protocol}
	}
	for _, name := range []string{"a", "b"} {
		deny := &wire.ServiceIntentions{Kind: wire.IntentionKind, Name: name, Sources: []*api.SourceIntention{{Name: "c", Action: "deny"}}}
		for _, e := range []wire.ConfigEntry{splitter(name), deny} {
			if err := write(e); err != nil {
				t.Fatal(err)
			}
		}
	}
	f.must(func(tx *Tx) error {
		return tx.SystemMetadataApply(&wire.SystemMetadataRequest{
			Op: wire.SystemMetadataUpsert, Entry: &wire.SystemMetadataEntry{Key: wire.MetadataIntentionFormat, Value: wire.IntentionsInConfigEntries},
		})
	})
	if err := write(splitter("c")); err == nil || !strings.Contains(err.Error(), `"c" uses a protocol "tcp"`) {
		t.Errorf("a splitter of a TCP service: %v", err)
	}
	for _, name := range []string{"a", "b", "c"} {
		if err := write(defaults(name, "http")); err != nil {
			t.Error(err)
		}
	}
	if err := write(defaults("a", "tcp")); err == nil {
		t.Error("a service with a splitter has become TCP")
	}
}

func TestAdmissionChecksDistantChains(t *testing.T) {
	type entries = []wire.ConfigEntry
	protocol := func(name, protocol string) wire.ConfigEntry {
		return &api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: name, Protocol: protocol}
	}
	split := func(name, to string) wire.ConfigEntry {
		return &api.ServiceSplitterConfigEntry{Kind: api.ServiceSplitter, Name: name, Splits: []api.ServiceSplit{{Weight: 100, Service: to}}}
	}
	router := &api.ServiceRouterConfigEntry{Kind: api.ServiceRouter, Name: "Web", Routes: []api.ServiceRoute{{Destination: &api.ServiceRouteDestination{Service: "api"}}}}
	ingress := &api.IngressGatewayConfigEntry{Kind: api.IngressGateway, Name: "edge", Listeners: []api.IngressListener{{Port: 1, Protocol: "http", Services: []api.IngressService{{Name: "web"}}}}}
	export := &api.ExportedServicesConfigEntry{Name: "default", Services: []api.ExportedService{{Name: "web", Consumers: []api.ServiceConsumer{{Peer: "east"}}}}}
	failover := &api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: "db", Failover: map[string]api.ServiceResolverFailover{"*": {Datacenters: []string{"dc2"}}}}
	for name, tt := range map[string]struct {
		stored entries
		write  wire.ConfigEntry
		op     wire.ConfigEntryOp
		want   string // a part of the error
	}{
		"a router":            {entries{router}, protocol("db", "grpc"), wire.ConfigEntryUpsert, `"Web" uses inconsistent protocols`},
		"a deletion":          {entries{protocol("db", "grpc"), protocol("web", "grpc"), router}, protocol("db", ""), wire.ConfigEntryDelete, "inconsistent protocols"},
		"an ingress gateway":  {entries{split("web", "api"), ingress}, protocol("db", "grpc"), wire.ConfigEntryUpsert, "does not match defined listener protocol"},
		"an export":           {entries{split("web", "api"), export}, failover, wire.ConfigEntryUpsert, "cross-datacenter failover"},
		"a harmless write":    {entries{router, ingress}, failover, wire.ConfigEntryUpsert, ""},
		"a failed CAS":        {entries{router, protocol("db", "http")}, protocol("db", "grpc"), wire.ConfigEntryUpsertCAS, ""},
		"a repair":            {entries{router, protocol("db", "grpc")}, protocol("db", "http"), wire.ConfigEntryUpsert, ""},
		"a different failure": {entries{router, protocol("db", "grpc")}, protocol("db", "http2"), wire.ConfigEntryUpsert, ""},
	} {
		for _, withConsul := range []bool{false, true} {
			s := newConfigStore(t)
			all := &api.ProxyConfigEntry{Kind: api.ProxyDefaults, Name: api.ProxyConfigGlobal, Config: map[string]any{"protocol": "http"}}
			for _, e := range append(entries{all, split("api", "db")}, tt.stored...) {
				s.apply(e)
			}
			err := s.store.View().AdmitConfigEntry(&wire.ConfigEntryRequest{Op: tt.op, Entry: tt.write}, withConsul)
			if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
				t.Errorf("%s, with Consul %t: %v, want %q", name, withConsul, err, tt.want)
			}
			if err := s.try(tt.op, tt.write); err != nil {
				t.Errorf("%s: the log entry must apply as in Consul: %v", name, err)
			}
		}
	}
}
