//go:build linux

package handler

import (
	"context"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
)

func TestReloadDoesNotOverlapHandlers(t *testing.T) {
	a, j, other := newAgent(t), newJournal(t), newJournal(t)
	slow := j.watch(`echo begin; until [ -e "$0.go" ]; do sleep 0.01; done; sleep 0.2; echo end`)
	added := other.watch("echo $CONSUL_INDEX")
	at, _ := start(t, a, slow)
	j.await(t, "begin")

	at.Tell(&messages.Reconfigure{Watches: []*messages.Watch{added, slow}})
	other.await(t, "7")
	at.Tell(&messages.Reconfigure{Watches: []*messages.Watch{added, j.watch("echo changed")}})
	if err := os.WriteFile(string(j)+".go", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	j.await(t, "begin end changed")
	a.put("two")
	other.await(t, "7 8")
}

func TestStopEndsHandlers(t *testing.T) {
	tier.Long(t)
	quick, endless := newJournal(t), newJournal(t)
	t.Run("agent", func(t *testing.T) { // the actor stops at its end
		start(t, newAgent(t),
			quick.watch("echo begin; sleep 0.5; echo end"),
			endless.watch(`(trap 'echo terminated' TERM; echo begin; while :; do sleep 0.05; done); echo continued`))
		endless.await(t, "begin")
		realtime.Poll(10*time.Millisecond, 30*time.Second, func() bool { return quick.String() != "" })
	})
	if quick.String() != "begin end" || endless.String() != "begin terminated" {
		t.Errorf("after the stop, the handlers have written %q and %q", quick, endless)
	}
}

func TestOnlyAReplacedHandlerIsTerminated(t *testing.T) {
	watch := func(key, script string) *messages.Watch {
		w := keyWatch()
		w.Query["key"], w.Script = key, script
		return w
	}
	tests := map[string]struct {
		next       *messages.Watch
		takes      time.Duration // the old handler
		terminated bool
	}{
		"slow":          {watch("a", "fixed"), replaceGrace - time.Second, false},
		"same_query":    {watch("a", "fixed"), time.Hour, true},
		"same_handler":  {watch("b", "deploy"), time.Hour, true},
		"another_watch": {watch("b", "notify"), time.Hour, false},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				old := &run{watch: watch("a", "deploy"), done: make(chan struct{})}
				old.handlers, old.terminate = context.WithCancel(t.Context())
				time.AfterFunc(tt.takes, func() { close(old.done) })
				(&run{watch: tt.next, ctx: t.Context()}).awaitReplaced([]*run{old})
				time.Sleep(time.Hour)
				if got := old.handlers.Err() != nil; got != tt.terminated {
					t.Errorf("terminated = %v", got)
				}
			})
		})
	}
}

func TestReloadDoesNotRestartAHandlersDaemon(t *testing.T) {
	a, j, other := newAgent(t), newJournal(t), newJournal(t)
	w := keyWatch()
	w.Args = []string{"sh", "-c", `echo $CONSUL_INDEX >>"$0"; while echo; do sleep 0.1; done &`, string(j)}
	at, logs := start(t, a, w)
	if !realtime.Poll(10*time.Millisecond, 30*time.Second, func() bool { return logs.FilterMessageSnippet("watch handler").Len() > 0 }) {
		t.Fatal("the handler has not ended")
	}
	if lines := logs.FilterLevelExact(zap.ErrorLevel).All(); len(lines) > 0 {
		t.Errorf("a handler that succeeded is logged as an error: %v", lines)
	}
	at.Tell(&messages.Reconfigure{Watches: []*messages.Watch{w, other.watch("echo reloaded")}})
	other.await(t, "reloaded")
	a.put("two")
	j.await(t, "7 8")
}

func TestFailureAfterASuccessIsNotALoop(t *testing.T) {
	a, j := newAgent(t), newJournal(t)
	w := j.watch(`echo $CONSUL_INDEX; [ $(grep -c $CONSUL_INDEX "$0") = 2 ]`) // fails once for each result
	at, logs := start(t, a, w)
	reloadAfter := func(failures int) {
		if !realtime.Poll(10*time.Millisecond, 30*time.Second, func() bool { return logs.FilterMessage("watch handler failed").Len() == failures }) {
			t.Fatalf("the handler has not failed %d times", failures)
		}
		at.Tell(&messages.Reconfigure{Watches: []*messages.Watch{w}})
	}
	reloadAfter(1)
	j.await(t, "7 7")
	a.put("changed")
	reloadAfter(2)
	j.await(t, "7 7 8 8")
}
