package catalog

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestLog tests which log lines the actor writes.
func TestLog(t *testing.T) {
	tests := []struct {
		name string
		do   func(*testing.T, *testFSM)
		want []string // level, name, text
	}{
		{
			name: "nothing_for_normal_entries",
			do: func(_ *testing.T, a *testFSM) {
				a.apply(wire.KVSRequestType, &wire.KVSRequest{Op: wire.KVSet, DirEnt: wire.DirEntry{Key: "k"}})
				a.apply(wire.CoordinateBatchUpdateType|wire.IgnoreUnknownTypeFlag, &wire.Coordinates{})
				a.applyBytes([]byte{120 | 128, 0x80})
			},
		},
		{
			name: "an_unknown_type_once",
			do: func(_ *testing.T, a *testFSM) {
				a.applyBytes([]byte{120, 0x80})
				a.applyBytes([]byte{120, 0x80})
				a.applyBytes([]byte{121, 0x80})
			},
			want: []string{
				"warn consul.fsm skipped a log entry of an unknown type; servers that know the type now have a different state",
				"warn consul.fsm skipped a log entry of an unknown type; servers that know the type now have a different state",
			},
		},
		{
			name: "an_unreadable_entry",
			do:   func(_ *testing.T, a *testFSM) { a.applyBytes([]byte{2, 0xc1}) },
			want: []string{"error consul.fsm rejected a log entry that cannot be decoded"},
		},
		{
			name: "a_snapshot_from_elsewhere",
			do: func(t *testing.T, a *testFSM) {
				snap := encodeSnapshot(t, snapshotHeader{9}, wire.KVSRequestType, &wire.DirEntry{Key: "k"}, wire.ACLTokenSetRequestType, map[string]any{})
				if err := restoreBytes(a.FSM, snap); err != nil {
					t.Error(err)
				}
			},
			want: []string{
				"info consul.fsm restored the state from a snapshot",
				"warn consul.fsm skipped snapshot records of an unknown type",
			},
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sys := actortest.System(t)
				core, logged := observer.New(zapcore.DebugLevel)
				a := newTestFSM(t)
				_, parent := actortest.Parent[any](t, sys, New(Config{Logger: zap.New(core), FSM: a.FSM}), Name)
				synctest.Wait()
				if got := parent.Got(); !slices.Equal(got, []string{"Ready{}"}) {
					t.Errorf("the parent received %v", got)
				}
				tt.do(t, a)
				synctest.Wait()
				if got := lines(logged); !slices.Equal(got, tt.want) {
					t.Errorf("logged %q, want %q", got, tt.want)
				}
			})
		})
	}
}

func lines(logged *observer.ObservedLogs) []string {
	var all []string
	for _, e := range logged.All() {
		all = append(all, e.Level.String()+" "+e.LoggerName+" "+e.Message)
	}
	return all
}

// TestBrokenStateEndsTheActor breaks the state before and after the actor starts. A
// restart does not help, so the parent gives up.
func TestBrokenStateEndsTheActor(t *testing.T) {
	typ := panickingType(t)
	for _, early := range []bool{true, false} {
		name := map[bool]string{true: "before_the_actor_starts", false: "while_the_actor_runs"}[early]
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sys := actortest.System(t)
				core, logged := observer.New(zapcore.DebugLevel)
				a := newTestFSM(t)
				if early {
					a.apply(typ, struct{}{})
				}
				addr, _ := actortest.Parent[any](t, sys, New(Config{Logger: zap.New(core), FSM: a.FSM}), Name)
				synctest.Wait()
				if !early {
					a.apply(typ, struct{}{})
				}
				synctest.Wait()
				if logged.Len() == 0 || !strings.HasPrefix(logged.All()[0].Message, "the state machine failed") {
					t.Errorf("logged %q", lines(logged))
				}
				if _, alive := sys.ProcessRegistry.GetLocal(addr.PID().Id); alive {
					t.Error("the actor is still running")
				}
			})
		})
	}
}

// TestWithoutListener: the FSM works before the actor starts and after it has stopped.
func TestWithoutListener(t *testing.T) {
	f := NewFSM()
	f.Apply(&raft.Log{Index: 1, Data: []byte{120, 0x80}})
	synctest.Test(t, func(t *testing.T) {
		sys := actortest.System(t)
		addr := actortest.Spawn[any](t, sys, New(Config{Logger: zap.NewNop(), FSM: f}), Name)
		synctest.Wait()
		sys.Root.Stop(addr.PID())
		synctest.Wait()
		f.Apply(&raft.Log{Index: 2, Data: []byte{121, 0x80}})
	})
	if got := f.View().LastIndex(); got != 2 {
		t.Errorf("LastIndex = %d, want 2", got)
	}
}
