package gossip

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages"
)

func TestJoinAndLeave(t *testing.T) {
	a, b := start(t, config("a")), start(t, config("b"))
	a.awaitChange(t, messages.Joined, "a")
	if !a.log.has("[INFO] serf: EventMemberJoin: a 127.0.0.1") {
		t.Errorf("the log has no line of Serf's about the join: %s", a.log.buf.String())
	}
	b.join(t, a)
	if b.status("a") != messages.MemberAlive {
		t.Errorf("the join was answered before the view had a")
	}
	a.awaitChange(t, messages.Joined, "b")
	b.awaitChange(t, messages.Joined, "a")

	if note := b.leave(t); note != "told 1 peer" {
		t.Errorf("note = %q", note)
	}
	a.awaitChange(t, messages.Left, "b")
	if a.status("b") != messages.MemberLeft || b.status("b") != messages.MemberLeft {
		t.Errorf("b is %s in a's view and %s in its own, want left", a.status("b"), b.status("b"))
	}
	if _, err := do(t, b, &messages.JoinPool{Addresses: []string{a.address()}}); !errors.Is(err, messages.ErrLeaving) {
		t.Errorf("a join after the leave: err = %v, want %v", err, messages.ErrLeaving)
	}
	if note := a.leave(t); note != "the pool has no other members" {
		t.Errorf("note = %q", note)
	}
	if note := a.leave(t); note != "the pool has no other members" {
		t.Errorf("note = %q the second time", note)
	}
}

// TestLeaveDuringJoin: an attempt to join that is under way does not revoke the announcement of the
// leave.
func TestLeaveDuringJoin(t *testing.T) {
	a, b := start(t, config("a")), start(t, config("b"))
	b.join(t, a)
	a.awaitChange(t, messages.Joined, "b")
	for range 8 {
		b.actor.Tell(&messages.JoinPool{Addresses: []string{a.address()}})
	}
	b.leave(t)
	a.awaitChange(t, messages.Left, "b")
}

func TestLeaveTimeout(t *testing.T) {
	cfg := config("b")
	cfg.Gossip.GossipInterval = time.Hour // the leave message is never sent
	a, b := start(t, config("a")), start(t, cfg)
	b.join(t, a)
	leave := actortest.NewProbe(t, b.sys, "leave")
	for step := range 2 {
		b.sys.Root.RequestWithCustomSender(b.actor.PID(), &messages.LeavePool{Step: messages.StepID(step), Budget: time.Millisecond}, leave.PID())
	}
	for step := range 2 {
		done := actortest.Next[*messages.StepDone](t, leave)
		if int(done.Step) != step || done.Err == nil {
			t.Errorf("done: %+v, want step %d with an error", done, step)
		}
	}
}

func TestLeaveIsFinal(t *testing.T) {
	a := start(t, config("a"))
	a.leave(t)
	a.crash(t)
	if _, err := do(t, a, &messages.FireUserEvent{Name: "x"}); !errors.Is(err, messages.ErrLeaving) {
		t.Errorf("err = %v, want %v: the actor joined the pool again after a failure", err, messages.ErrLeaving)
	}
}

func TestFailure(t *testing.T) {
	a, b := start(t, config("a")), start(t, config("b"))
	b.join(t, a)
	a.awaitChange(t, messages.Joined, "b")
	b.kill(t)
	a.awaitChange(t, messages.Failed, "b")
	if a.status("b") != messages.MemberFailed {
		t.Errorf("b is %s in the view, want failed", a.status("b"))
	}

	_, err := do(t, a, &messages.ForceLeave{Node: "x"})
	if err == nil || err.Error() != "agent: No node found with name 'x'" {
		t.Errorf("err = %v", err)
	}
	if _, err := do(t, a, &messages.ForceLeave{Node: "b"}); err != nil || a.status("b") != messages.MemberLeft {
		t.Errorf("err = %v, b is %s; want left", err, a.status("b"))
	}
	a.awaitChange(t, messages.Left, "b")
	if _, err := do(t, a, &messages.ForceLeave{Node: "b", Prune: true}); err != nil {
		t.Error(err)
	}
	a.awaitChange(t, messages.Reaped, "b")
	if _, known := a.view.Load().Member("b"); known {
		t.Error("b is in the view after it was pruned")
	}
}

func TestTagsReachThePool(t *testing.T) {
	a, b := start(t, config("a")), start(t, config("b"))
	b.join(t, a)
	a.awaitChange(t, messages.Joined, "b")                                                    // otherwise a may first hear of b with its new tags
	b.actor.Tell(&messages.SetTags{Set: map[string]string{"long": strings.Repeat("x", 600)}}) // too long, so it has no effect
	b.actor.Tell(&messages.SetTags{Set: map[string]string{"bootstrap": "1", "vsn": "2"}})
	b.actor.Tell(&messages.SetTags{Delete: []string{"vsn"}})
	for {
		a.awaitChange(t, messages.Updated, "b")
		m, _ := a.view.Load().Member("b")
		if _, known := m.Tags["vsn"]; known {
			continue // only the first of the two changes
		}
		if m.Tags["bootstrap"] != "1" || m.Tags["long"] != "" || m.Tags["id"] != "id-b" {
			t.Errorf("the tags of b are %v", m.Tags)
		}
		return
	}
}

func TestUserEvents(t *testing.T) {
	a, b := start(t, config("a")), start(t, config("b"))
	b.join(t, a)
	if _, err := do(t, b, &messages.FireUserEvent{Name: "deploy", Payload: []byte("v2")}); err != nil {
		t.Fatal(err)
	}
	for _, at := range []*agent{a, b} {
		e := actortest.Next[*messages.UserEventReceived](t, at.events)
		if e.Name != "deploy" || string(e.Payload) != "v2" || e.LTime == 0 {
			t.Errorf("received %+v", e)
		}
	}
	_, err := do(t, b, &messages.FireUserEvent{Name: "big", Payload: make([]byte, 600)})
	if err == nil || err.Error() != `user event "big" is 603 bytes long with its payload, the limit is 512` {
		t.Errorf("err = %v", err)
	}
}

func TestCannotStart(t *testing.T) {
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer tcp.Close()
	udp, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "serf", "local.snapshot"), 0o755); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(dir, "file"), "")

	tests := []struct {
		name   string
		change func(*Config)
		want   string
	}{
		{"tcp_port_taken", func(c *Config) { c.Bind = netip.MustParseAddrPort(tcp.Addr().String()) },
			"gossip lan: listen on " + tcp.Addr().String() + ": address already in use; is another agent running here? Choose other ports with ports.serf_lan"},
		{"udp_port_taken", func(c *Config) { c.Bind = netip.MustParseAddrPort(udp.LocalAddr().String()) },
			"gossip lan: listen on " + udp.LocalAddr().String() + ": address already in use"},
		{"wan_port_taken", func(c *Config) { c.Pool, c.Bind = messages.WAN, netip.MustParseAddrPort(tcp.Addr().String()) },
			"Choose other ports with ports.serf_wan"},
		{"address_of_another_machine", func(c *Config) { c.Bind = netip.MustParseAddrPort("192.0.2.1:0") },
			"gossip lan: listen on 192.0.2.1:0: this machine has no such address; choose another -bind address"},
		{"no_address", func(c *Config) { c.Bind = netip.AddrPort{} }, "choose another with -bind"},
		{"advertises_all_addresses", func(c *Config) { c.Advertise = netip.MustParseAddrPort("0.0.0.0:8301") }, "set a specific one with -advertise"},
		{"long_name", func(c *Config) { c.NodeName = strings.Repeat("n", 129) }, "the limit is 128; choose another with -node"},
		{"control_character_in_name", func(c *Config) { c.NodeName = "a\tb" }, "contains a control character"},
		{"long_tags", func(c *Config) { c.Tags["x"] = strings.Repeat("x", 600) }, "the tags total"},
		{"bad_key", func(c *Config) { c.EncryptKey = "x" }, "encrypt: the key is not base64"},
		{"snapshot_is_a_folder", func(c *Config) { c.DataDir = dir }, "local.snapshot is not a file; move it away"},
		{"data_dir_is_a_file", func(c *Config) { c.DataDir = filepath.Join(dir, "file") }, "choose another with -data-dir"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			cfg := config("a")
			tt.change(&cfg)
			if got := startFailure(t, cfg); !strings.Contains(got, tt.want) {
				t.Errorf("err = %q, want %q", got, tt.want)
			}
		})
	}
}

func TestCoordinates(t *testing.T) {
	a := start(t, config("a"))
	v := a.view.Load()
	if c := v.Coordinate("a"); c == nil || len(c.Vec) == 0 {
		t.Errorf("the agent's own coordinate is %+v", c)
	}
	if c := v.Coordinate("b"); c != nil {
		t.Errorf("an unknown member has the coordinate %+v", c)
	}
}

func TestUnexpectedMessage(t *testing.T) {
	a := start(t, config("a"))
	a.actor.Unchecked[any]().Tell("hello")
	if _, err := do(t, a, &messages.FireUserEvent{Name: "x"}); err != nil {
		t.Errorf("a request after an unknown message: %v", err)
	}
}
