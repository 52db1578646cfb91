package supervisor

import (
	"fmt"
	"io"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/agent/logs"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages"
)

// newTestBuilder returns a builder for a server with both pools.
func newTestBuilder(t *testing.T) *builder {
	log, control := logs.NewLogger(logs.Options{})
	return newBuilder(withAllActors(Config{
		Logger: log, LogControl: control, Server: true,
		Node: Node{Name: "n", Datacenter: "dc1"},
		LAN:  messages.PoolConfig{Bind: netip.MustParseAddrPort("127.0.0.1:1")},
		WAN:  messages.PoolConfig{Bind: netip.MustParseAddrPort("127.0.0.1:2")},
	}), actortest.System(t))
}

// newFullBuilder also has the actors of a secure cluster. No real agent has both them and a WAN pool.
func newFullBuilder(t *testing.T) *builder {
	b := newTestBuilder(t)
	b.cfg.Secure = new(Secure)
	return b
}

// withAllActors turns on the features that have an actor of their own.
func withAllActors(cfg Config) Config {
	cfg.Audit, cfg.RemoteExec, cfg.HostMetrics, cfg.Connect.Enabled = io.Discard, true, true, true
	cfg.Peering = true
	cfg.WatchFiles = func() ([]string, error) { return nil, nil }
	cfg.GRPC.Plain.Listeners = []messages.Listener{{Network: "tcp", Address: "127.0.0.1:0"}}
	return cfg
}

// TestActorLists compares the overview's list of actors with the tree.
func TestActorLists(t *testing.T) {
	server, client := newFullBuilder(t), newFullBuilder(t)
	client.cfg.Server, client.cfg.Inherited.ACLs = false, true
	all := map[string]bool{}
	const file = "../docs/design/overview.md"
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var listed []string
	for _, match := range regexp.MustCompile("(?m)^\\| `([a-z-]+)` \\| (.*) \\| (?:restarts|the agent exits)").FindAllStringSubmatch(string(text), -1) {
		purpose, _, _ := strings.Cut(match[2], ", on port") // only the documentation may name the default, because agents can use other ports
		listed = append(listed, match[1]+": "+purpose)
	}
	for _, b := range []*builder{server, client} {
		var built []string
		for _, c := range b.tree() {
			built, all[c.purpose] = append(built, c.name+": "+c.purpose), true
		}
		if shown := slices.DeleteFunc(slices.Clone(listed), func(l string) bool { return !slices.Contains(built, l) }); !slices.Equal(shown, built) {
			t.Errorf("%s must list, in this order:\n%s", file, strings.Join(built, "\n"))
		}
	}
	if len(listed) != len(all) {
		t.Errorf("%s lists %d actors, and there are %d", file, len(listed), len(all))
	}
}

// TestLeavePage compares the table of the leave plan with the plan.
func TestLeavePage(t *testing.T) {
	page, err := os.ReadFile("../docs/design/leaving.md")
	if err != nil {
		t.Fatal(err)
	}
	want := "| Step | Owner | Budget |\n|---|---|---|\n"
	for _, s := range leavePlan {
		want += fmt.Sprintf("| %s | `%s` | %s |\n", s.Name, s.Owner, s.Budget)
	}
	if !strings.Contains(string(page), want+"\n") {
		t.Errorf("docs/design/leaving.md does not have the leave plan, which is\n%s", want)
	}
}

// TestPlanHasOwners checks that the owner of each leave step is in the tree.
func TestPlanHasOwners(t *testing.T) {
	var names []string
	for _, c := range newTestBuilder(t).tree() {
		names = append(names, c.name)
	}
	for _, s := range leavePlan {
		if !slices.Contains(names, s.Owner) {
			t.Errorf("the step to %s is owned by %q, which is not in the tree", s.Name, s.Owner)
		}
	}
}

// TestOptionalActors checks that a feature that is off has no actor.
func TestOptionalActors(t *testing.T) {
	p := newTestBuilder(t)
	all := len(p.tree())
	p.cfg.Audit, p.cfg.RemoteExec, p.cfg.HostMetrics, p.cfg.WatchFiles = nil, false, false, nil
	if got := len(p.tree()); got != all-4 {
		t.Errorf("there are %d actors, want %d", got, all-4)
	}
}

// TestClientHasNoServerParts checks that a client agent has no actors that only servers
// have.
func TestClientHasNoServerParts(t *testing.T) {
	p := newTestBuilder(t)
	p.cfg.Server = false
	for _, c := range p.tree() {
		if slices.Contains([]string{"raft", "leader", "serverrpc", wanName}, c.name) {
			t.Errorf("a client has %s", c.name)
		}
	}
	if p.address(toRaft, shared).Exists() {
		t.Error("a client agent has an address of raft")
	}
}
