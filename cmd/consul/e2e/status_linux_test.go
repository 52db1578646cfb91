package e2e

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/messages/statusrpc"
)

const statusPath = "/v1/operator/status"

// TestStatusOfMistakes makes common mistakes in a hardened cluster, and repairs them as `consul status` advises. See doc.go.
func TestStatusOfMistakes(t *testing.T) {
	if agenttest.RaceDetector && !*chaosAll {
		t.Skip("with the race detector, its 16 agents need two cores of their own: make status")
	}
	t.Parallel()
	steady, disruptive, clients := steadyMistakes(), disruptiveMistakes(), []string{"web-1"}
	for _, m := range slices.Concat(steady, disruptive) {
		if !m.onServer {
			clients = append(clients, m.name)
		}
	}
	h := newHardened(t, clients)
	t.Cleanup(func() { t.Log(h.sightings.table(slices.Concat(steady, disruptive))) })
	watcher := newLoops(t)
	watcher.every(250*time.Millisecond, h.watch)
	h.node("web-1").launch()

	status := h.makeAll(steady)
	h.checkQuiet()
	h.isClosed(h.node("acl-enabled-omitted").Agent)
	h.remedyAll(steady, status)

	status = h.makeAll(disruptive)
	if tolerance := *status.FailureTolerance; tolerance != 0 {
		t.Errorf("the failure tolerance is %d although a server's certificate has expired", tolerance)
	}
	h.remedyAll(disruptive, status)

	h.checkUnderLoad()
	watcher.stop()
	h.checkWithoutLeader()
}

// finding is a cause on a node.
type finding struct {
	node  string
	cause statusrpc.Cause
}

// findings returns the status entries that name a node.
func (h *hardened) findings(s statusrpc.Status) map[finding]statusrpc.Entry {
	found := map[finding]statusrpc.Entry{}
	for _, p := range s.Problems {
		for _, e := range p.Entries {
			if n := h.node(e.Node); n != nil {
				found[finding{n.name, p.Cause}] = e
			} else if e.Node != "" {
				found[finding{e.Node, p.Cause}] = e
			}
		}
	}
	return found
}

// await waits for a complete status that lists exactly the mistakes. If there are none, it must be passing.
func (h *hardened) await(mistakes ...*mistake) (s statusrpc.Status) {
	h.t.Helper()
	want := map[finding]bool{}
	for _, m := range mistakes {
		if m.cause != "" {
			want[finding{m.node.name, m.cause}] = true
		}
	}
	if !realtime.Poll(250*time.Millisecond, agenttest.Patience, func() bool {
		s = statusrpc.Status{}
		return h.nodes[0].get(statusPath, &s) == nil && s.FailureTolerance != nil &&
			maps.EqualFunc(want, h.findings(s), func(bool, statusrpc.Entry) bool { return true }) &&
			(len(want) > 0 || s.Health == statusrpc.Passing && *s.FailureTolerance == 1)
	}) {
		h.t.Fatalf("want %v, but the status is:\n%s", slices.Collect(maps.Keys(want)), h.command(nil, "consul status || true", 0))
	}
	return s
}

// makeAll makes mistakes concurrently, and returns the status that lists them.
func (h *hardened) makeAll(mistakes []*mistake) statusrpc.Status {
	follower := h.nodes[1]
	if h.await().Leader == follower.name {
		follower = h.nodes[2]
	}
	for _, m := range mistakes {
		if m.node = h.node(m.name); m.onServer {
			m.node = follower
		} else if m.running {
			m.node.launch()
			m.node.AwaitOutput("Synced node info")
		}
	}
	for _, m := range mistakes {
		m.make()
	}
	status := h.await(mistakes...)
	text := h.command(nil, "consul status -detailed", 2)
	h.t.Log("\n" + text)
	for f, e := range h.findings(status) {
		for _, step := range e.Remedy {
			if !strings.Contains(text, step.Text) || !strings.Contains(text, step.Command) {
				h.t.Errorf("%v: the command does not print %q", f, step)
			}
		}
	}
	h.checkNoSecret(text + h.command(nil, "consul status -format=json", 2) + fmt.Sprint(h.tags()))
	return status
}

// remedyAll applies the remedies in a status, those for critical problems first, and waits until the cluster is healthy.
func (h *hardened) remedyAll(mistakes []*mistake, status statusrpc.Status) {
	remaining := slices.Clone(mistakes)
	for i, p := range status.Problems {
		for _, m := range mistakes {
			if m.cause == p.Cause {
				m.remedy(h.findings(status)[finding{m.node.name, m.cause}].Remedy)
			}
		}
		remaining = slices.DeleteFunc(remaining, func(m *mistake) bool { return m.cause == p.Cause })
		if p.Severity == statusrpc.Critical && i+1 < len(status.Problems) && status.Problems[i+1].Severity == statusrpc.Warning {
			h.await(remaining...)
			h.command(nil, "consul status", 1)
		}
	}
	for _, m := range mistakes {
		m.node.Await("work after the remedy", func() bool { return m.node.work() == nil })
	}
	h.await()
	h.sightings.Lock() // waits for a request that may still return the previous status
	defer h.sightings.Unlock()
	h.broken.Clear()
}

// checkNoSecret searches an output for the tokens and gossip keys in all configuration files.
func (h *hardened) checkNoSecret(output string) {
	files, err := filepath.Glob(h.config("*", "*.hcl"))
	check(h.t, err)
	secrets, pattern := []string{"PRIVATE KEY"}, regexp.MustCompile(`[0-9a-f-]{36}|[\w+/]{43}=`)
	for _, file := range files {
		text, err := os.ReadFile(file)
		check(h.t, err)
		secrets = append(secrets, pattern.FindAllString(string(text), -1)...)
	}
	if !slices.Contains(secrets, h.token) {
		h.t.Error("the search for secrets has missed the management token")
	}
	for _, secret := range secrets {
		if strings.Contains(output, secret) {
			h.t.Errorf("the secret %s is in:\n%s", secret, output)
		}
	}
}

func (h *hardened) tags() map[string]map[string]string {
	var members []api.AgentMember
	check(h.t, h.nodes[0].get("/v1/agent/members", &members))
	tags := map[string]map[string]string{}
	for _, m := range members {
		tags[m.Name] = m.Tags
	}
	return tags
}

// checkQuiet waits for a period of several reports in which no tag changes, and Raft commits nothing but network coordinates.
func (h *hardened) checkQuiet() {
	var tags string
	var since time.Time
	var first uint64
	coordinates := map[uint64]bool{} // the indexes of their writes
	h.nodes[0].Await("stop writing and gossiping", func() bool {
		var self struct {
			Stats struct {
				Raft struct {
					Applied uint64 `json:"applied_index,string"`
				}
			}
		}
		check(h.t, h.nodes[0].get("/v1/agent/self", &self))
		_, meta, err := h.nodes[0].Client().Coordinate().Nodes(&api.QueryOptions{Token: h.token})
		check(h.t, err)
		for coordinates[meta.LastIndex] = true; coordinates[first+1]; {
			first++
		}
		if now := fmt.Sprint(h.tags()); now != tags || self.Stats.Raft.Applied > first {
			tags, first, since = now, self.Stats.Raft.Applied, time.Now()
		}
		return time.Since(since) > 13*time.Second
	})
}

// checkUnderLoad sends requests to all agents, while watch rejects any entry.
func (h *hardened) checkUnderLoad() {
	clients := newLoops(h.t)
	var probes []*probe
	for _, n := range h.nodes {
		probes = append(probes, clients.probe(n.name, 50*time.Millisecond, func(int) error { return n.work() }))
	}
	realtime.Sleep(25 * time.Second) // longer than any cause is withheld
	clients.stop()
	sum := sumOf(probes)
	h.t.Logf("under load: %d rounds of a write, a health query and a DNS query", sum.successes)
	check(h.t, firstErrors(sum.failures))
	if agents := h.await().Agents; agents != len(h.nodes) {
		h.t.Errorf("the status counts %d agents, want %d", agents, len(h.nodes))
	}
	h.command(nil, "consul status", 0)
	h.command(nil, "CONSUL_HTTP_TOKEN_FILE= consul status", 3)
}

func (h *hardened) checkWithoutLeader() {
	h.nodes[1].Kill()
	h.nodes[2].Kill()
	h.nodes[0].Await("lose its leader", func() bool {
		var s statusrpc.Status
		check(h.t, h.nodes[0].get(statusPath, &s))
		return s.Leader == ""
	})
	for _, n := range []*hardenedNode{h.nodes[0], h.node("web-1")} {
		began := time.Now()
		if text := h.command(n, "consul status", 2); !strings.Contains(text, "[no-leader]") {
			h.t.Errorf("on %s without a leader:\n%s", n.name, text)
		}
		h.t.Logf("without a leader, the command takes %.1f s on %s", time.Since(began).Seconds(), n.name)
	}
	h.command(h.nodes[1], "consul status", 3)
}

// sightings records when each finding was listed.
type sightings struct {
	sync.Mutex
	first, last map[finding]time.Time
	blamed      map[finding]bool // although the node was healthy
}

// overloaded lists the causes that are true of healthy nodes while other tests load the machine. None of them blames the network.
var overloaded = []statusrpc.Cause{"disk-slow", "disk-hung", "server-lagging", "server-unhealthy"}

// watch records the current findings, and fails the test if one names a healthy node.
func (h *hardened) watch() {
	s := &h.sightings
	s.Lock()
	defer s.Unlock()
	var status statusrpc.Status
	if err := h.nodes[0].get(statusPath, &status); err != nil {
		h.t.Errorf("reading the status: %v", err)
	}
	for f, e := range h.findings(status) {
		if s.last[f] = time.Now(); s.first[f].IsZero() {
			s.first[f] = s.last[f]
		}
		if _, broken := h.broken.Load(f.node); !broken && !s.blamed[f] && !slices.Contains(overloaded, f.cause) {
			s.blamed[f] = true
			h.t.Errorf("%s: false alarm: %s: %+v", time.Now().Format(time.StampMilli), f.cause, e)
		}
	}
}

func (s *sightings) table(mistakes []*mistake) string {
	table := "\n| Mistake | Cause | Listed after | Cleared after | Other causes meanwhile |\n|---|---|---|---|---|\n"
	seconds := func(from, to time.Time) string {
		if from.IsZero() || to.IsZero() {
			return "-"
		}
		return fmt.Sprintf("%.1f s", max(0, to.Sub(from).Seconds()))
	}
	for _, m := range slices.DeleteFunc(mistakes, func(m *mistake) bool { return m.node == nil }) {
		own, others := finding{m.node.name, m.cause}, []string{}
		for f := range s.first {
			if f != own && f.node == own.node && s.last[f].After(m.made) && (!m.onServer || s.first[f].Before(m.remedied)) {
				others = append(others, string(f.cause))
			}
		}
		table += fmt.Sprintf("| %s | %s | %s | %s | %s |\n", m.name, m.cause, seconds(m.made, s.first[own]), seconds(m.remedied, s.last[own]), strings.Join(others, ", "))
	}
	return table
}
