package gossip

import (
	"maps"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/rules/healthtag"
	"github.com/actor-consul/consul/messages"
)

// longestTags returns a server's longest configuration, and the tags that it may add while it runs.
func longestTags(cfg Config, datacenter string) (Config, *messages.SetTags) {
	cfg.Datacenter, cfg.NodeID = datacenter, "adf4238a-882b-9ddc-4a9d-5b6758e4159e"
	cfg.Tags = ServerTags(Identity{
		Datacenter: datacenter, NodeID: cfg.NodeID, Build: "1.19.2:12345678+CHANGES", Version: strings.Repeat("v", 99), RPCPort: 65535,
		Bootstrap: true, Expect: 11, UseTLS: true, ACLs: true, ACLAllows: true, WANPort: 65535, ReadReplica: true,
	})
	later, _ := changeTags(lateTags.Set, &messages.SetTags{Set: map[string]string{
		healthtag.Name: "*,," + strings.Repeat("abcd", (healthtag.MaxServer-3)/4),
		condition.Tag:  strings.TrimSpace(strings.Repeat("certificate-rejected@tb1x2c ", 4)),
	}})
	return cfg, &messages.SetTags{Set: later}
}

func TestTagsFitWithEveryAcceptedDatacenter(t *testing.T) {
	for n := 1; ; n++ {
		cfg, later := longestTags(config("a"), strings.Repeat("d", n))
		if err := cfg.check(); err != nil {
			if n <= 100 || !strings.Contains(err.Error(), "shorter datacenter name") {
				t.Errorf("a name of %d bytes: %v", n, err)
			}
			t.Logf("the longest name has %d bytes", n-1)
			return
		}
		wanted, _ := changeTags(cfg.Tags, later)
		got := fitTags(wanted)
		if err := checkTags(got); err != nil {
			t.Fatalf("a name of %d bytes: %v", n, err)
		}
		health, problems := got[healthtag.Name], got[condition.Tag]
		if !strings.HasPrefix(wanted[healthtag.Name], health) || problems != "" && (health != wanted[healthtag.Name] || !strings.HasSuffix(problems, "@tb1x2c")) {
			t.Errorf("a name of %d bytes: health %q, problems %q", n, health, problems)
		}
		for _, tags := range []map[string]string{wanted, got} {
			delete(tags, healthtag.Name)
			delete(tags, condition.Tag)
		}
		if !maps.Equal(got, wanted) {
			t.Errorf("a name of %d bytes: the required tags are %v", n, got)
		}
	}
}

func TestOptionalTagsDoNotDisplaceTheClusterID(t *testing.T) {
	inVirtualTime(t, 1, func(t *testing.T, at []*memTransport) {
		cfg, later := longestTags(configOn(at[0], "a", "consul"), strings.Repeat("d", 100))
		delete(later.Set, messages.ClusterTag)
		a := start(t, cfg)
		a.actor.Tell(later)
		synctest.Wait()
		setCluster(a, "123456789abc")
		synctest.Wait()
		if m, _ := a.view.Load().Member("a"); clusterOf(m) != "123456789abc" || m.Tags["grpc_port"] == "" {
			t.Errorf("the tags are %v", m.Tags)
		}
	})
}

func TestPrimaryTagIsOptional(t *testing.T) {
	for primary, want := range map[string]string{"dc1": "dc1", "dc2": "", strings.Repeat("d", 400): ""} {
		if got := fitTags(ServerTags(Identity{Datacenter: "dc2", Primary: primary}))[messages.PrimaryTag]; got != want {
			t.Errorf("the tag is %q, want %q", got, want)
		}
	}
}
