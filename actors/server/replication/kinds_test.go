package replication

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/mesh/configentry/configentrytest"
	"github.com/actor-consul/consul/actors/lib/state/entryplan"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestEveryKindIsReplicated writes an entry of every kind that clients can write, and the entries that the leader derives from them.
func TestEveryKindIsReplicated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, "s")
		f.lead(1)
		for _, kind := range configentry.WritableKinds {
			name := "g"
			if kind == api.TerminatingGateway { // it cannot share its name with an ingress gateway
				name = "other"
			}
			e := configentrytest.Example(t, kind, name)
			configentry.Normalize(e)
			f.primary.entry(e)
		}
		updates, err := f.primary.View().APIGatewayUpdates(nil, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		for _, update := range updates {
			f.primary.write(wire.ConfigEntryRequestType, update)
		}
		f.settle()
		for _, kind := range append([]string{wire.BoundAPIGateway}, configentry.WritableKinds...) {
			_, want := f.primary.View().ConfigEntries(nil, kind)
			_, got := f.secondary.View().ConfigEntries(nil, kind)
			if kind == api.ExportedServices { // only this kind stays in its datacenter
				want = nil
			} else if len(want) != 1 {
				t.Fatalf("the primary has %d entries of the kind %s", len(want), kind)
			}
			if !slices.EqualFunc(got, want, entryplan.Same) {
				t.Errorf("%s: the secondary has %s, want %s", kind, asJSON(got), asJSON(want))
			}
		}
		writes := f.secondary.writes.Load()
		if f.lead(2); f.secondary.writes.Load() != writes {
			t.Error("a new leader writes entries that are there already")
		}
	})
}

var certificateKey = entryplan.KeyOf(api.FileSystemCertificate, "c")

// TestPrimaryLacksKind has a primary datacenter that runs Consul 1.16.
func TestPrimaryLacksKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, "s")
		f.unknownKind.Store(&certificateKey.Kind)
		f.secondary.entry(configentrytest.Example(t, certificateKey.Kind, certificateKey.Name))
		f.secondary.entry(configentrytest.Example(t, api.JWTProvider, "gone"))
		f.primary.entry(defaults("web", "http"))
		f.lead(1)
		if e := f.entries(); len(e) != 2 || e[certificateKey] == nil || !e.Has(api.ServiceDefaults) || f.log.FilterMessageSnippet("could not").Len() > 0 {
			t.Errorf("the secondary has %v, and its log has %v", e, f.log.All())
		}
	})
}

// TestLocalServerLacksKind has a server of Consul 1.16 in the secondary datacenter. A log entry of an unknown kind would crash it.
func TestLocalServerLacksKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, "s")
		consul := func(status messages.MemberStatus) {
			tags := map[string]string{"role": "consul", "port": "8300", "build": "1.16.4:abc", "ft_fs": "1"}
			f.lan.Publish(&messages.PoolView{Members: []messages.Member{{Name: "old", Addr: netip.MustParseAddr("127.0.0.1"), Status: status, Tags: tags}}})
		}
		consul(messages.MemberFailed)
		f.primary.entry(configentrytest.Example(t, certificateKey.Kind, certificateKey.Name))
		f.lead(1)
		f.primary.entry(defaults("web", "http"))
		synctest.Wait() // there is no backoff
		if e := f.entries(); len(e) != 1 || e[certificateKey] != nil || f.log.FilterMessageSnippet("could not").Len() != 1 {
			t.Errorf("the secondary has %v, and its log has %v", e, f.log.All())
		}
		consul(messages.MemberLeft)
		time.Sleep(compareInterval)
		if f.settle(); f.entries()[certificateKey] == nil {
			t.Error("the entry is not replicated after that server has left")
		}
	})
}

// TestBlockedEntry has an entry that the secondary can never accept, because of its own exported services.
func TestBlockedEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, "s")
		f.secondary.entry(configentrytest.Example(t, api.ExportedServices, "default"))
		f.primary.entry(&api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: "web", Redirect: &api.ServiceResolverRedirect{Datacenter: "dc3"}})
		f.primary.entry(defaults("db", "tcp"))
		f.lead(1)
		writes := f.secondary.writes.Load()
		time.Sleep(2 * compareInterval)
		if e := f.entries(); len(e) != 1 || f.secondary.writes.Load() != writes || !strings.Contains(fmt.Sprint(f.log.All()), "service-resolver/web: peer exported service") {
			t.Errorf("the secondary has %v after %d more writes, and its log has %v", e, f.secondary.writes.Load()-writes, f.log.All())
		}
	})
}
