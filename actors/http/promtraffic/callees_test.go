package promtraffic

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/wire"
)

func resolvers() ([]wire.ConfigEntry, error) {
	return []wire.ConfigEntry{
		&api.ServiceResolverConfigEntry{Name: "alias", Redirect: &api.ServiceResolverRedirect{Service: "standby"}},
		&api.ServiceResolverConfigEntry{Name: "my.dot", Subsets: map[string]api.ServiceResolverSubset{"v1": {}}},
		&api.ServiceResolverConfigEntry{Name: "main", Subsets: map[string]api.ServiceResolverSubset{"v1": {}, "v2": {}}, Failover: map[string]api.ServiceResolverFailover{
			"*":  {Targets: []api.ServiceResolverFailoverTarget{{Service: "alias"}, {Datacenter: "dc2"}, {Peer: "two"}}},
			"v1": {ServiceSubset: "v2"},
		}},
	}, nil
}

func TestCalleesOfClusters(t *testing.T) {
	entries, _ := resolvers()
	req := Request{Datacenter: "dc1", Sees: func(s telemetry.Service) bool { return !strings.HasPrefix(s.Name, "secret") }}
	d := newDirectory(req, entries, []telemetry.Coverage{{Service: "dot"}, {Service: "my.dot"}})
	for target, want := range map[string]string{ // SUBSET/SERVICE/DATACENTER/PEER
		"my.dot.default.dc1.internal":                      "/my.dot//",
		"v1.my.dot.default.dc1.internal":                   "v1/my.dot//",
		"port~a.b~my.dot.default.dc1.internal":             "/my.dot//",
		"far.dot.default.dc2.internal":                     "/far.dot/dc2/",
		"my.dot.default.two.external":                      "/my.dot//two",
		"deleted.dot.default.dc1.internal":                 "deleted/dot//",
		"secret.dot.default.dc1.internal":                  "/secret.dot//",
		"v1.secret.default.dc1.internal":                   "v1/secret//",
		"destination.example-com.pay.default.dc1.internal": "/pay//",
		"failover-target~0~main.default.dc1.internal":      "/main//",
		"failover-target~1~0a1b~main.default.dc1.internal": "/standby//",
		"failover-target~2~main.default.dc1.internal":      "/main/dc2/",
		"failover-target~3~main.default.dc1.internal":      "/main//two",
		"failover-target~4~main.default.dc1.internal":      "///",
		"failover-target~1~v1.main.default.dc1.internal":   "v2/main//",
		"failover-target~1~secret.default.dc1.internal":    "/secret//",
	} {
		key, position := labels{Target: target + ".td"}.cluster()
		to := d.member(d.primaryOf(key), position)
		if got := strings.Join([]string{to.subset, to.Name, to.Datacenter, to.Peer}, "/"); got != want {
			t.Errorf("%s: got %s, want %s", target, got, want)
		}
	}
	if got := d.leadingTo("standby"); !slices.Equal(got, []string{"main", "standby"}) {
		t.Errorf("the clusters of %q lead to standby", got)
	}
}

func TestFiguresAfterFailover(t *testing.T) {
	for want, rows := range map[string][]string{ // POSITION FIGURE RATE; the aggregate has no position
		"standby 60/0/0":              {" responses 1", "0 http 1", "1 attempts 1"},
		"main 60/0/0,standby 180/0/0": {" responses 4", "0 attempts 1", "1 attempts 3"},
		"main 60/60/0":                {" responses 1", " server_errors 1", " none_healthy 1"},
		"standby 60/60/0":             {"1 http 1", "1 attempts 1", "1 resets 1"},
		"standby 120/0/0":             {" responses 2", " retries 1", "1 attempts 3.1", "1 resets 1", "1 active 0.2"},
		"standby 0/0/120":             {"1 connections 1", "1 overflows 1", "1 attempts 1", "1 resets 1"},
	} {
		for i, r := range rows {
			f := strings.Split(r, " ")
			if f[0] != "" {
				f[0] = "failover-target~" + f[0] + "~"
			}
			rows[i] = fmt.Sprintf(`{"metric": {"consul_source_service": "old", "consul_destination_service": "main",
				"consul_destination_full_target": "%smain.default.dc1.internal.td", "figure": %q}, "value": [1, %q]}`, f[0], f[1], f[2])
		}
		synctest.Test(t, func(t *testing.T) {
			var got []string
			for _, p := range complete(t, clientOf(t, func(*http.Request) (int, string) {
				return http.StatusOK, `{"status": "success", "data": {"result": [` + strings.Join(rows, ",") + `]}}`
			}), "").Pairs[1:] {
				got = append(got, fmt.Sprintf("%s %d/%d/%d", p.Callee.Name, p.Requests, p.Errors, p.Connections))
			}
			if strings.Join(got, ",") != want {
				t.Errorf("got %q, want %s", got, want)
			}
		})
	}
}
