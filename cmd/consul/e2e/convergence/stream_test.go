package convergence

import (
	"bufio"
	"context"
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/healthstream/streamtest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

// roamAfter is how long a health stream stays at one of several agents.
const roamAfter = 2 * time.Second

// watchHealth keeps one copy of the primary datacenter's instances for the whole test. It resumes at each agent in turn.
func (c *cluster) watchHealth(agents ...*member) *streamtest.Copy {
	copied := new(streamtest.Copy)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			timeout := time.Hour
			if len(agents) > 1 {
				timeout = roamAfter
			}
			agents[i%len(agents)].streamHealth(ctx, timeout, copied)
			realtime.Sleep(100 * time.Millisecond) // lets changes happen while the client is disconnected
		}
	})
	c.t.Cleanup(func() { cancel(); running.Wait() })
	return copied
}

// streamHealth applies events until the stream ends. Faults cause errors, and the copy records protocol violations.
func (m *member) streamHealth(ctx context.Context, timeout time.Duration, copied *streamtest.Copy) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+m.HTTPAddr+"/v1/health/stream?dc=dc1", nil) // the URL is valid
	req.Header.Set("X-Consul-Token", rootToken)
	req.Header.Set("Last-Event-ID", copied.LastEventID())
	resp, err := m.http.Transport.RoundTrip(req) // without the client's timeout
	if err != nil {
		return
	}
	defer resp.Body.Close()
	for in := bufio.NewReader(resp.Body); err == nil && resp.StatusCode == http.StatusOK; {
		_, err = copied.Apply(in)
	}
}

// allInstances reads the health of every service.
func (r *reader) allInstances() {
	var services map[string][]string
	r.read("catalog/services", &services)
	for name := range services {
		var instances []json.RawMessage
		r.read("health/service/"+name, &instances)
		for _, instance := range instances {
			r.add("instance", instance)
		}
	}
}

// streamed reads the copy that a health stream has built.
func (r *reader) streamed(copied *streamtest.Copy) {
	var instances []string
	instances, r.err = copied.Instances()
	for _, instance := range instances {
		r.add("instance", json.RawMessage(instance))
	}
}
