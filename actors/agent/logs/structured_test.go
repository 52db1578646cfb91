package logs

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages"
)

// fieldsOf returns the JSON fields of the line that write logs.
func fieldsOf(write func(*zap.Logger)) string {
	var out strings.Builder
	log, _ := NewLogger(Options{JSON: true, Sinks: []io.Writer{&out}})
	write(log)
	_, rest, _ := strings.Cut(out.String(), `"@timestamp"`)
	_, rest, _ = strings.Cut(rest, ",")
	return strings.TrimSuffix(rest, "}\n")
}

func TestStructuredFields(t *testing.T) {
	gossip := func(line string) func(*zap.Logger) {
		return func(l *zap.Logger) { fmt.Fprintln(StdWriter(l), "[INFO] serf:", line) }
	}
	ours := func(fields ...zap.Field) func(*zap.Logger) { return func(l *zap.Logger) { l.Info("x", fields...) } }
	for _, tt := range []struct {
		write func(*zap.Logger)
		want  string
	}{
		{ours(logfield.Actor("agent"), logfield.Node(""), zap.String("actor", "dns")), `"actor":"dns"`},
		{ours(zap.String("from", "10.0.0.1:80")), `"from":"10.0.0.1:80","client":"10.0.0.1:80"`},
		{ours(zap.String("file", "a"), zap.String("path", "b")), `"file":"a","path":"b"`},
		{gossip("EventMemberFailed: a \"b\"\nc ::1"), `"node":"a \"b\"\nc","address":"::1","status":"failed"`},
		{gossip("EventMemberLeave (forced): a 10.0.0.1"), `"node":"a","address":"10.0.0.1","status":"left"`},
		{gossip("Push/Pull with a failed: dial failed: EOF"), `"node":"a","error":"dial failed: EOF"`},
		{gossip("Shutdown without a Leave"), ``},
		{func(l *zap.Logger) { Hclog(l).Info("compacting logs", "from", 1, "to", 9) }, `"from":"1","to":"9"`},
		{func(l *zap.Logger) { Hclog(l).Info("election won", "term", uint64(2), "tally", 1) }, `"term":2,"tally":1`},
		{func(l *zap.Logger) { Hclog(l).Info("x", "peer", raft.ServerID("a")) }, `"peer":"a","node_id":"a"`},
		{func(l *zap.Logger) { Slog(l).Info("Recovering", "actor", &actor.PID{Id: "agent/health/web$1"}) }, `"actor":"health"`},
	} {
		if got := fieldsOf(tt.write); got != tt.want {
			t.Errorf("got %s, want %s", got, tt.want)
		}
	}
}

func TestSharedFieldsAllocateNothing(t *testing.T) {
	var fields [3]zap.Field
	name := t.Name()
	if n := testing.AllocsPerRun(10, func() { fields = [...]zap.Field{logfield.Node(name), logfield.Term(7), logfield.Error(io.EOF)} }); n > 0 {
		t.Errorf("%v allocations for %v", n, fields)
	}
}

func TestFilter(t *testing.T) {
	entry := messages.LogEntry{Fields: []zap.Field{logfield.Service("shop"), logfield.Term(7), zap.String("leader-id", "a"), zap.Bool("prune", true)}}
	for expression, want := range map[string]bool{
		`service == "shop"`:                true,
		`service != "shop"`:                false,
		`service matches "^s" and term==7`: true,
		`prune == true`:                    true,
		`"/leader-id" == a`:                true,
		`node == "a" or service != "web"`:  true,
		`node != "a"`:                      false,
		`not node == "a"`:                  false,
		`node is empty`:                    false,
		`not (service contains "x")`:       true,
	} {
		filter, err := ParseFilter(t.Context(), expression)
		if err != nil {
			t.Fatal(expression, err)
		}
		if got, err := filter(entry); got != want || err != nil {
			t.Errorf("%s: got %v, %v", expression, got, err)
		}
		if got, err := filter(messages.LogEntry{}); got || err != nil {
			t.Errorf("%s: got %v, %v for the next line, which has no fields", expression, got, err)
		}
	}
}

func TestFilterBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var budget filterBudget
		run := func(d time.Duration) error {
			budget.start()
			defer budget.stop()
			time.Sleep(d)
			return budget.check(t.Context())
		}
		for range 100 {
			if err := run(time.Second); err != nil {
				t.Fatalf("a stream that mostly waits failed: %v", err)
			}
			time.Sleep(20 * time.Second)
		}
		if err := errors.Join(run(3*time.Second), run(3*time.Second)); !errors.Is(err, endpoint.ErrFilterTime) {
			t.Errorf("a slow filter returned %v", err)
		}
	})
}

func TestUnreadGossipLinesAreNotParsed(t *testing.T) {
	log, _ := NewLogger(Options{Level: zap.InfoLevel, JSON: true, Sinks: []io.Writer{io.Discard}})
	w := StdWriter(log.With(logfield.Actor("gossip-lan")))
	allocations := func(line []byte) float64 { return testing.AllocsPerRun(2000, func() { _, _ = w.Write(line) }) }
	plain, named := allocations([]byte("[DEBUG] serf: other")), allocations([]byte("[DEBUG] serf: messageJoinType: a"))
	if named > plain {
		t.Errorf("%v allocations for a line with a name, and %v without", named, plain)
	}
}
