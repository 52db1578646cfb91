package logs

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/messages/statusrpc"
)

func TestRecentErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		root, control := NewLogger(Options{Level: zapcore.FatalLevel})
		log, began := root.With(logfield.Actor("local")).Named("agent"), time.Now()
		log.Error("first")
		time.Sleep(errorsRemembered - time.Second)
		log.Error("cannot save", zap.String("path", "/data"), zap.Error(errors.New("read-only")))
		log.Warn("only a warning")
		log.Error("the status has a cause for this", logfield.Cause("no-leader"))
		time.Sleep(errorsRemembered - time.Second)
		want := statusrpc.LoggedErrors{
			Actor: "local", Message: `cannot save error="read-only" path=/data`, Count: 2, Since: began, Last: began.Add(errorsRemembered - time.Second),
		}
		if got := control.RecentErrors(); len(got) != 1 || got[0] != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
		time.Sleep(time.Second)
		if got := control.RecentErrors(); len(got) > 0 {
			t.Errorf("after they have expired: %+v", got)
		}
		for i := range 100 {
			time.Sleep(time.Second)
			root.Error(strings.Repeat("x", 1000), logfield.Actor(fmt.Sprint(i)))
		}
		if got := control.RecentErrors(); len(got) != 8 || got[0].Actor != "99" || len(got[0].Message) > 300 {
			t.Errorf("beyond the limits: %+v", got)
		}
	})
}

func TestRestartOfAPeerIsNoError(t *testing.T) {
	root, control := NewLogger(Options{})
	Hclog(root).Error("failed to heartbeat to", "peer", "10.0.0.1:8300")
	fmt.Fprintln(StdWriter(root), "[ERR] memberlist: Push/Pull with b failed: EOF")
	if got := control.RecentErrors(); len(got) > 0 {
		t.Errorf("got %+v", got)
	}
	Hclog(root).Error("failed to take snapshot")
	fmt.Fprintln(StdWriter(root), "[ERR] serf: Failed to update snapshot: no space left on device")
	if got := control.RecentErrors(); len(got) != 1 || got[0].Count != 2 {
		t.Errorf("the libraries' own failures: %+v", got)
	}
}
