package health

import (
	"context"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/tick"
	"github.com/actor-consul/consul/messages/wire"
)

func TestOnlyScriptsAvoidTheTick(t *testing.T) {
	realNow := time.Now()
	for name, tt := range map[string]struct {
		run     wire.CheckType
		aligned bool
	}{
		"tcp":    {wire.CheckType{TCP: "db"}, true},
		"script": {wire.CheckType{ScriptArgs: []string{"true"}}, false},
		"docker": {wire.CheckType{ScriptArgs: []string{"true"}, DockerContainerID: "db"}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(realNow) + time.Hour) // package tick ignores earlier times
			tick.Start()
			s := newStage(t)
			tt.run.Interval = 10 * time.Second
			const checks = 20
			var onTick atomic.Int32
			s.setProbe(tt.run.TCP, func(context.Context) result {
				if elapsed := time.Since(s.startedAt); elapsed > 20*time.Second && elapsed%time.Second == 0 {
					onTick.Add(1)
				}
				return result{wire.HealthPassing, ""}
			})
			for i := range checks {
				s.register(registration{id: strconv.Itoa(i), run: &tt.run})
			}
			s.advanceTo(time.Minute)
			if n := onTick.Load(); (n > checks) != tt.aligned {
				t.Errorf("%s: %d probes started on a tick", name, n)
			}
		})
	}
}
