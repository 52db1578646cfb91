package routing

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/actor-consul/consul/actors/connect/dataplane"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

// connectionAge is the manual's maximum age of an HTTP connection through a mesh gateway.
const connectionAge = 20 * time.Second

// renewalWindow covers the renewals that follow a change of instances, the last of them after 70 s.
const renewalWindow = 75 * time.Second

// checkRest keeps two datacenters under a steady load while nothing changes. docs/design/testing.md lists the timers that fire.
func checkRest(t *testing.T, planes []plane) {
	m := startRestMesh(t, planes)
	for _, path := range m.paths {
		m.warmUp(path)
	}
	realtime.Sleep(renewalWindow) // the mesh is not yet at rest
	m.addBrokenGateway()
	before := m.settledCounters()
	ctx, cancel := context.WithTimeout(t.Context(), *restFor)
	var load sync.WaitGroup
	defer load.Wait()
	defer cancel()
	var served atomic.Int64
	for _, path := range m.paths {
		senders := map[string]func() error{"the stream": m.streamer(path)}
		if path.protocol == "grpc" {
			senders["new streams"] = m.streamOpener(path)
		}
		for i := range restClients {
			senders[fmt.Sprint("client ", i)] = m.sender(path)
		}
		for name, send := range senders {
			load.Go(func() {
				for ; ctx.Err() == nil; served.Add(1) {
					err := send()
					if err != nil {
						t.Errorf("%s, %s: %v", path.service, name, err)
						return
					}
				}
			})
		}
	}
	m.checkConnections(ctx)
	m.checkGrowth(before, m.counters())
	t.Logf("%d requests in %v", served.Load(), *restFor)
}

// checkConnections counts the connections that reach each service. Only HTTP connections through gateways are replaced, and HTTP/1
// connections must be. The services' own limits check the number of concurrent connections.
func (m *restMesh) checkConnections(ctx context.Context) {
	seen := map[int]map[string]bool{}
	for _, path := range m.paths {
		seen[path.sidecarPort] = map[string]bool{}
	}
	established := regexp.MustCompile(`: \w+:(\w+) (\w+:\w+) 01 `)
	for ctx.Err() == nil {
		table, err := os.ReadFile("/proc/net/tcp")
		agenttest.Check(m.t, err)
		for _, row := range established.FindAllStringSubmatch(string(table), -1) {
			port, _ := strconv.ParseUint(row[1], 16, 16)
			if clients := seen[int(port)]; clients != nil {
				clients[row[2]] = true
			}
		}
		realtime.Sleep(time.Second) // the sampling rate
	}
	for _, path := range m.paths {
		least, most, ages := 1, path.limit, int(*restFor/connectionAge)
		switch {
		case path.protocol == "grpc":
			most = ages + 2 // idle streams time out, which lets further connections expire
		case path.protocol == "http" && path.mode != api.MeshGatewayModeNone:
			least, most = path.limit*ages/2, path.limit*(ages+2)
		}
		report, got := m.t.Logf, len(seen[path.sidecarPort])
		if got < least || got > most {
			report = m.t.Errorf
		}
		report("%s: %d connections in total, want %d to %d", path.service, got, least, most)
	}
}

// checkGrowth fails for each counter that has changed without a reason.
func (m *restMesh) checkGrowth(before, after map[string]int64) {
	const coordinates = "consul_fsm_coordinate_batch_update_count"
	growth := func(name string) int64 { return after[name] - before[name] }
	for _, name := range slices.Sorted(maps.Keys(after)) {
		switch owner, counter, _ := strings.Cut(name, ": "); {
		case growth(name) == 0:
		case counter == coordinates, counter == "consul_raft_apply" && growth(name) <= growth(owner+": "+coordinates)+1: // one may be in flight
			m.t.Logf("%s grew by %d, because the agents publish their network coordinates", name, growth(name))
		default:
			m.t.Errorf("%s went from %d to %d, although nothing changed", name, before[name], after[name])
		}
	}
}

// settledCounters waits until the last change has spread, and returns the counters.
func (m *restMesh) settledCounters() (now map[string]int64) {
	settled := realtime.Poll(3*time.Second, agenttest.Patience, func() bool {
		last := now
		now = m.counters()
		return maps.Equal(last, now)
	})
	if !settled {
		m.t.Error("the mesh does not come to rest")
	}
	return now
}

// counters returns everything that must not grow, by "owner: name".
func (m *restMesh) counters() map[string]int64 {
	all := map[string]int64{"ejected gateway: connections": m.brokenCalls.Load()}
	for id, n := range m.snapshots {
		all[id+": snapshots"] = n.Load()
	}
	for id, admin := range m.admins {
		m.scrape(all, id, admin+"/stats", `\S+\.(?:update_attempt|ejections_active|ejections_enforced_total)`)
	}
	for name, dc := range m.datacenters {
		m.scrape(all, name, dc.HTTPAddr+"/v1/agent/metrics?format=prometheus", `consul_fsm_\w+_count|consul_raft_apply|consul_rpc_accept_conn`)
		all[name+": issuers"] = int64(strings.Count(m.get(dc.HTTPAddr+"/v1/connect/ca/roots"), "BEGIN CERTIFICATE"))
	}
	return all
}

// scrape adds the metrics whose names match an expression.
func (m *restMesh) scrape(to map[string]int64, owner, url, names string) {
	rows := regexp.MustCompile(`(?m)^(`+names+`)(?:\{.*\})?:? (\d+)$`).FindAllStringSubmatch(m.get(url), -1)
	if rows == nil {
		m.t.Fatalf("%s has no metric that matches %s", owner, names)
	}
	for _, row := range rows {
		n, _ := strconv.ParseInt(row[2], 10, 64)
		to[owner+": "+row[1]] += n
	}
}

func (m *restMesh) get(url string) string {
	req, err := http.NewRequest(http.MethodGet, "http://"+url, nil)
	agenttest.Check(m.t, err)
	req.Header.Set("X-Consul-Token", managementToken)
	resp, err := (&http.Client{Timeout: requestTimeout}).Do(req)
	agenttest.Check(m.t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	agenttest.Check(m.t, err)
	if resp.StatusCode != http.StatusOK {
		m.t.Fatalf("%s: %s: %s", url, resp.Status, body)
	}
	return string(body)
}

// countSnapshots subscribes to the same snapshots as a built-in proxy.
func (m *restMesh) countSnapshots(agent *agenttest.Agent, id, token string) {
	conn, err := grpc.NewClient("passthrough:///"+agent.GRPCAddr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	agenttest.Check(m.t, err)
	m.t.Cleanup(func() { conn.Close() })
	count, source := new(atomic.Int64), &dataplane.Agent{Logger: zap.NewNop(), Conn: conn, Token: func() string { return token }}
	m.snapshots[id] = count
	source.WatchSnapshots(m.t.Context(), proxy.WatchRequest{ID: id}, func(*proxy.Snapshot) { count.Add(1) })
	agent.Await("send a snapshot of "+id, func() bool { return count.Load() > 0 })
}
