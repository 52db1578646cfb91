package status

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

func TestErrorsReachEachLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDatacenter(t)
		time.Sleep(time.Minute)
		before := d.rpc.Load()
		for count := range 600 {
			d.agents["c1"].errors.Publish(&[]statusrpc.LoggedErrors{{Actor: "dns", Count: count + 1}})
			time.Sleep(100 * time.Millisecond)
		}
		if reports := d.rpc.Load() - before; reports > int64(time.Minute/minRepeat)+1 {
			t.Errorf("%d reports in a minute", reports)
		}
		d.elect("s2")
		time.Sleep(10 * time.Second)
		s := d.agents["s2"].snapshot(t)
		if len(s.Errors) != 1 || s.Errors[0].Node != "c1" || s.Errors[0].Count != 600 || summary(s) != "" {
			t.Errorf("after an election: %+v and %q", s.Errors, summary(s))
		}
		d.agents["c1"].errors.Publish(nil)
		time.Sleep(minRepeat + 2*tickInterval)
		before = d.rpc.Load()
		if s := d.agents["s2"].snapshot(t); len(s.Errors) > 0 {
			t.Errorf("after they have expired: %+v", s.Errors)
		}
		time.Sleep(time.Minute)
		if reports := d.rpc.Load() - before; reports > 0 {
			t.Errorf("%d reports without errors", reports)
		}
	})
}

func TestServersDisagree(t *testing.T) {
	for name, tt := range map[string]struct {
		policies map[string]string // by node
		failed   bool              // s3 has failed
		want     string
	}{
		"one allows":         {map[string]string{"s1": "deny", "s2": "deny", "s3": "allow"}, false, "allow on s3; deny on s1, s2"},
		"all agree":          {map[string]string{"s1": "deny", "s2": "deny", "s3": "deny"}, false, ""},
		"an earlier release": {map[string]string{"s1": "deny", "s2": "deny"}, false, ""},
		"a client agent":     {map[string]string{"s1": "deny", "c1": "allow"}, false, ""},
		"a failed server":    {map[string]string{"s1": "deny", "s3": "allow"}, true, ""},
	} {
		v := leaderView(names)
		for node, policy := range tt.policies {
			v.reports.put(node, &statusrpc.Report{Settings: []statusrpc.Setting{{Key: "policy", Value: policy}}}, node[0] == 's', v.now)
		}
		if tt.failed {
			v.members[5].Status = messages.MemberFailed
		}
		got := ""
		for _, c := range v.compile().Conditions {
			if c.Subject == "policy" {
				got += c.Detail
			}
		}
		if got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}
