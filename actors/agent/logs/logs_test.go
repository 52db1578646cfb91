package logs

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
)

// bench is a logger and its actor, in virtual time.
type bench struct {
	log     *zap.Logger
	control *Control
	page    page
	parent  *actortest.Probe
	at      ask.Address[messages.Logs]
	tell    func(messages.Logs) // sends a message to the actor and waits until it is handled
	stop    func()
}

// inBubble runs a test with a logger whose sink is at INFO.
func inBubble(t *testing.T, test func(t *testing.T, b *bench)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := &bench{}
		b.log, b.control = NewLogger(Options{Level: zapcore.InfoLevel, Sinks: []io.Writer{&b.page}})
		b.log.Info("before the actor")
		sys := actortest.System(t)
		b.at, b.parent = actortest.Parent[messages.Logs](t, sys, New(Config{Logger: b.log, Control: b.control}), Name)
		b.tell = func(m messages.Logs) { b.at.Tell(m); synctest.Wait() }
		b.stop = func() { sys.Root.Stop(b.at.PID()); synctest.Wait() }
		synctest.Wait()
		if got := b.parent.Got(); !slices.Equal(got, []string{"Ready{}"}) {
			t.Fatalf("the parent received %v, want Ready", got)
		}
		test(t, b)
	})
}

func (b *bench) subscribe(t *testing.T, l zapcore.Level) *messages.LogSubscription {
	t.Helper()
	sub, err := ask.Do(t.Context(), b.at, &messages.SubscribeLogs{Level: l})
	if err != nil {
		t.Fatal(err)
	}
	return sub
}

// crash makes the actor panic, and waits until it has restarted.
func (b *bench) crash(t *testing.T) {
	t.Helper()
	b.tell((*messages.SubscribeLogs)(nil))
	if got := b.parent.Got(); !slices.Equal(got, []string{"Ready{}"}) {
		t.Fatalf("after a crash the parent received %v, want Ready", got)
	}
}

// texts returns the texts of the entries received so far, each with the number of
// entries lost before, and "closed" if the channel is closed.
func texts(entries <-chan messages.LogUpdate) string {
	synctest.Wait()
	var got []string
	for {
		select {
		case u, ok := <-entries:
			if !ok {
				return strings.Join(append(got, "closed"), " ")
			}
			word := u.Entry.Text
			if u.Lost > 0 {
				word += fmt.Sprintf("+%d", u.Lost)
			}
			got = append(got, word)
		default:
			return strings.Join(got, " ")
		}
	}
}

func recent(sub *messages.LogSubscription) string {
	var got []string
	for _, e := range sub.Recent {
		got = append(got, e.Text)
	}
	return strings.Join(got, "|")
}

func TestSubscribe(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		b.log.Debug("unseen")
		warn := b.subscribe(t, zapcore.WarnLevel)
		debug := b.subscribe(t, zapcore.DebugLevel)
		if got, want := recent(debug), "before the actor|unseen"; got != want {
			t.Errorf("recent at DEBUG: %q, want %q", got, want)
		}
		if got := recent(warn); got != "" {
			t.Errorf("recent at WARN: %q", got)
		}

		b.log.Debug("d")
		b.log.Info("i")
		b.log.Warn("w")
		if got := texts(debug.Entries); got != "d i w" {
			t.Errorf("received at DEBUG: %q", got)
		}
		if got := texts(warn.Entries); got != "w" {
			t.Errorf("received at WARN: %q", got)
		}
	})
}

// TestTraceIsEnabledBySubscribers checks that TRACE is enabled only while a
// subscriber has asked for it, and that the sink does not receive it.
func TestTraceIsEnabledBySubscribers(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		sub := b.subscribe(t, messages.TraceLevel)
		b.log.Log(messages.TraceLevel, "t")
		b.tell(&messages.UnsubscribeLogs{ID: sub.ID})
		if b.log.Core().Enabled(messages.TraceLevel) {
			t.Error("TRACE is enabled without a subscriber")
		}
		b.log.Log(messages.TraceLevel, "unread")
		b.tell(&messages.UnsubscribeLogs{ID: sub.ID}) // has no effect the second time
		if got := texts(sub.Entries); got != "t closed" {
			t.Errorf("received %q, want the entry and the end", got)
		}
		if got := b.page.lines(); !slices.Equal(got, []string{"[INFO] before the actor"}) {
			t.Errorf("the sink got %q", got)
		}
		if got := recent(b.subscribe(t, messages.TraceLevel)); got != "before the actor" {
			t.Errorf("the recent entries are %q and include TRACE", got)
		}
	})
}

func TestSlowSubscriber(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		slow := b.subscribe(t, zapcore.InfoLevel)
		quick := b.subscribe(t, zapcore.InfoLevel)
		for range subscriberBuffer + 5 {
			b.log.Info("x")
			if got := texts(quick.Entries); got != "x" {
				t.Fatalf("the fast subscriber received %q", got)
			}
		}
		if got, want := texts(slow.Entries), strings.Repeat("x ", subscriberBuffer-1)+"x"; got != want {
			t.Errorf("the slow subscriber received %d bytes, want %d", len(got), len(want))
		}
		b.log.Info("y")
		b.log.Info("z")
		if got := texts(slow.Entries); got != "y+5 z" {
			t.Errorf("then it received %q, want y+5 z", got)
		}
	})
}

func TestSubscriberThatReadsNothing(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		sub := b.subscribe(t, messages.TraceLevel)
		for range subscriberBuffer + maxLost + 1 {
			b.log.Info("x")
			synctest.Wait()
		}
		if b.log.Core().Enabled(messages.TraceLevel) {
			t.Error("its level is still enabled")
		}
		if got := texts(sub.Entries); !strings.HasSuffix(got, "x closed") {
			t.Error("its channel is still open")
		}
	})
}

// TestRestart crashes the actor. The subscriptions end, and nothing that is logged
// during the restart is lost.
func TestRestart(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		sub := b.subscribe(t, zapcore.InfoLevel)
		b.log.Info("one")
		b.crash(t)
		if got := texts(sub.Entries); got != "one closed" {
			t.Errorf("received %q, want the entry and the end", got)
		}
		b.log.Info("two")
		again := b.subscribe(t, zapcore.InfoLevel)
		if again.ID == sub.ID {
			t.Error("the new subscription has the ID of the old")
		}
		if got := recent(again); got != "two" || again.Recent[0].Seq <= 2 {
			t.Errorf("the recent entries are %q, from %d; want the one after the restart", got, again.Recent[0].Seq)
		}
		b.tell(&messages.UnsubscribeLogs{ID: sub.ID}) // late
		b.log.Info("three")
		if got := texts(again.Entries); got != "three" {
			t.Errorf("then received %q", got)
		}
	})
}

func TestStop(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		sub := b.subscribe(t, messages.TraceLevel)
		b.log.Info("last")
		b.stop()
		b.log.Info("after")
		if got := texts(sub.Entries); got != "last closed" {
			t.Errorf("received %q, want the last entry and the end", got)
		}
		if b.log.Core().Enabled(messages.TraceLevel) {
			t.Error("TRACE is enabled without a subscriber")
		}
		if got := b.page.lines(); !slices.Equal(got, []string{"[INFO] before the actor", "[INFO] last", "[INFO] after"}) {
			t.Errorf("the sink got %q", got)
		}
		if _, err := ask.Do(t.Context(), b.at, &messages.SubscribeLogs{}); !errors.Is(err, messages.ErrUnavailable) {
			t.Errorf("a subscription after the actor has stopped: %v, want %v", err, messages.ErrUnavailable)
		}
	})
}

func TestReconfigure(t *testing.T) {
	tests := []struct {
		name, level string
		want        zapcore.Level
		line        string
	}{
		{name: "lower", level: "debug", want: zapcore.DebugLevel, line: "[INFO] agent: log level changed from=INFO to=DEBUG"},
		{name: "higher_than_the_message_about_it", level: "ERR", want: zapcore.ErrorLevel},
		{name: "same", level: "INFO", want: zapcore.InfoLevel},
		{name: "none", level: "", want: zapcore.InfoLevel},
		{name: "wrong", level: "loud", want: zapcore.InfoLevel, line: `[WARN] agent: did not change the log level error="unknown log level \"loud\"; use trace, debug, info, warn or err"`},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, b *bench) {
				b.page.lines()
				b.tell(&messages.Reconfigure{LogLevel: tt.level})
				if got := b.control.Level(); got != tt.want {
					t.Errorf("level is %v, want %v", got, tt.want)
				}
				if got := strings.Join(b.page.lines(), "\n"); got != tt.line {
					t.Errorf("logged\n%s\nwant\n%s", got, tt.line)
				}
			})
		})
	}
}

func TestUnexpectedMessage(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		b.page.lines()
		b.at.Unchecked[any]().Tell(&messages.BeginLeave{Why: "not for logs"})
		synctest.Wait()
		if got := b.page.lines(); !slices.Equal(got, []string{"[WARN] agent: unexpected message type=*messages.BeginLeave"}) {
			t.Errorf("logged %q", got)
		}
	})
}

// TestQueueOverflow fills the queue while the actor restarts. Subscribers are told how
// many of their entries were lost.
func TestQueueOverflow(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		sub := b.subscribe(t, zapcore.WarnLevel)
		b.control.attach(ask.Own{}) // as during a restart
		for range 7 {
			b.log.Warn("w")
			b.log.Info("i") // below the level of the subscriber
		}
		for range queueSize - 1 {
			b.log.Warn("later")
			b.log.Info("i")
		}
		b.control.attach(b.at.Unchecked[any]())
		b.log.Warn("end")
		if got, _, _ := strings.Cut(texts(sub.Entries), " "); got != "later+7" {
			t.Errorf("first received %q, want later+7", got)
		}
	})
}

func TestDebugLinesDoNotPushOutOthers(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		for _, subscribed := range []bool{false, true} { // the lines wait in the queue, or among the recent entries
			b.log.Error("e")
			b.log.Info("i")
			b.log.Warn("w")
			for range 2 * queueSize {
				b.log.Debug("d")
			}
			want := "before the actor|e|i|w"
			if subscribed {
				want += "|e|i|w"
			}
			if got := recent(b.subscribe(t, zapcore.InfoLevel)); got != want {
				t.Errorf("recent at INFO: %q, want %q", got, want)
			}
			if got := recent(b.subscribe(t, zapcore.DebugLevel)); got != want+strings.Repeat("|d", recentSize) {
				t.Errorf("recent at DEBUG: %.80q and %d bytes, want the latest %d debug lines last", got, len(got), recentSize)
			}
		}
	})
}

func TestCancelledRequestsFreeTheirSubscriptions(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		other := b.subscribe(t, zapcore.InfoLevel)
		for range maxSubscribers {
			request := &messages.SubscribeLogs{Level: messages.TraceLevel}
			b.tell(request)
			b.tell(&messages.CancelSubscribeLogs{Request: request})
		}
		if b.log.Core().Enabled(messages.TraceLevel) {
			t.Error("TRACE is enabled without a subscriber")
		}
		b.log.Info("later")
		b.subscribe(t, zapcore.InfoLevel)
		if got := texts(other.Entries); got != "later" {
			t.Errorf("another subscriber received %q, want the entry", got)
		}
	})
}
