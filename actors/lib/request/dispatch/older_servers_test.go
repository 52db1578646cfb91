package dispatch

import (
	"maps"
	"net/netip"
	"testing"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages"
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
