package replication

import (
	"testing"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

func TestConditions(t *testing.T) {
	p := newProgress("dc1", true, true)
	for i, step := range []struct {
		outcome outcome
		want    string
	}{
		{outcome{subject: policies, err: errNoToken}, ""},
		{outcome{subject: policies, err: wire.ErrACLNotFound}, "policies: ACL not found"},
		{outcome{subject: configEntries, err: wire.ErrNoDCPath}, "dc1 cannot be reached"},
		{outcome{subject: configEntries}, "policies: ACL not found"},
		{outcome{subject: policies}, ""},
	} {
		p.note(step.outcome, "dc1", time.Now())
		if got := p.conditions("dc1"); (got == nil) != (step.want == "") || got != nil && got[0].Detail != step.want {
			t.Errorf("step %d: got %v, want %q", i, got, step.want)
		}
	}
}
