package dispatch

import (
	"maps"
	"net/netip"
	"testing"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestOlderServer(t *testing.T) {
	for name, c := range map[string]struct {
		tags   map[string]string
		status messages.MemberStatus
		older  bool
	}{
		"this version":    {map[string]string{messages.OwnTag: "1", messages.VersionTag: "0.2.0", "build": "1.19.2:a"}, messages.MemberAlive, false},
		"older Consul":    {map[string]string{"build": "1.16.4:a"}, messages.MemberAlive, true},
		"failed":          {map[string]string{"build": "1.16.4:a"}, messages.MemberFailed, true},
		"left":            {map[string]string{"build": "1.16.4:a"}, messages.MemberLeft, false},
		"that release":    {map[string]string{"build": "1.21.0:a"}, messages.MemberAlive, false},
		"newer Consul":    {map[string]string{"build": "2.0.1:a"}, messages.MemberAlive, false},
		"unknown version": {map[string]string{"build": "x"}, messages.MemberAlive, true},
		"client agent":    {map[string]string{"role": "node"}, messages.MemberAlive, false},
	} {
		tags := map[string]string{"role": "consul", "port": "8300", "ft_fs": "1"}
		maps.Copy(tags, c.tags)
		pool := &messages.PoolView{Members: []messages.Member{{Name: "s", Addr: netip.MustParseAddr("10.0.0.1"), Status: c.status, Tags: tags}}}
		if got := olderServerIn(pool, "", endpoint.ConsulRelease{Major: 1, Minor: 21}); (got == "s") != c.older {
			t.Errorf("%s: the older server is %q", name, got)
		}
	}
}

func TestLeaderChecksOmitted(t *testing.T) {
	for name, c := range map[string]struct {
		versions    []string // of the servers; empty for Consul
		dc, primary string
		want        bool
	}{
		"this release":           {versions: []string{"0.10.0", "0.10.0-dev"}, want: true},
		"a later release":        {versions: []string{"1.0.0"}, dc: "dc1", want: true},
		"a rolling upgrade":      {versions: []string{"0.10.0", "0.9.0"}},
		"a server of Consul":     {versions: []string{"0.10.0", ""}},
		"no server is known":     {},
		"another datacenter":     {versions: []string{"0.10.0"}, dc: "dc2"},
		"a secondary datacenter": {versions: []string{"0.10.0"}, primary: "dc2"},
	} {
		pool := &messages.PoolView{Members: []messages.Member{{Name: "client", Tags: map[string]string{"role": "node"}}}}
		for _, version := range c.versions {
			tags := map[string]string{"role": "consul", "port": "8300", messages.VersionTag: version}
			pool.Members = append(pool.Members, messages.Member{Name: version, Addr: netip.MustParseAddr("10.0.0.1"), Tags: tags})
		}
		lan := new(messages.Published[messages.PoolView])
		lan.Publish(pool)
		inv := &Invoker{cfg: Config{Datacenter: "dc1", LAN: lan, ACL: endpoint.ACLSettings{PrimaryDatacenter: c.primary}}}
		if got := inv.As(acl.Token("")).LeaderChecksOmitted(&wire.ACLPolicySetRequest{Datacenter: c.dc}); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
