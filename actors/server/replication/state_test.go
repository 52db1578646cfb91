package replication

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

func TestRetryAfter(t *testing.T) {
	for failures, want := range map[int]time.Duration{1: time.Second, 2: 2 * time.Second, 6: lastRetry, 99: lastRetry} {
		if got := retryAfter(failures, errors.New("x")); got != want {
			t.Errorf("after %d failures: %v, want %v", failures, got, want)
		}
	}
	if got := retryAfter(99, wire.ErrNoDCPath); got != firstRetry {
		t.Errorf("while the datacenter is unknown: %v", got)
	}
}

func TestBuiltinObjectsComeLastAndStay(t *testing.T) {
	builtin, own := &wire.ACLPolicy{ID: acl.GlobalManagement.ID, Name: "a"}, &wire.ACLPolicy{ID: "1", Name: "b"}
	both := byID([]*wire.ACLPolicy{builtin, own}, policyID)
	if batches, _, _ := policyNames.plan(map[string]*wire.ACLPolicy{}, both, new(losses)); len(batches) != 1 || !slices.Equal(batches[0], []*wire.ACLPolicy{own, builtin}) {
		t.Errorf("the batches are %s", asJSON(batches))
	}
	if _, _, remove := policyNames.plan(both, nil, new(losses)); !slices.Equal(remove, []string{own.ID}) {
		t.Errorf("the plan deletes %v", remove)
	}
}

// TestNamesRotateAcrossBatches rotates the names of policies that are too large for one log entry.
func TestNamesRotateAcrossBatches(t *testing.T) {
	d, local, target := newDatacenter(t), map[string]*wire.ACLPolicy{}, map[string]*wire.ACLPolicy{}
	for i, id := range []string{"a", "b", "c"} {
		d.policy(id, fmt.Sprint("n", i), "")
		local[id], target[id] = d.View().ACLPolicy(nil, id), &wire.ACLPolicy{ID: id, Name: fmt.Sprint("N", (i+1)%3), Rules: strings.Repeat(" ", maxBatch)}
	}
	batches, _, remove := policyNames.plan(local, target, new(losses))
	for _, batch := range batches {
		d.write(wire.ACLPolicySetRequestType, &wire.ACLPolicyBatchSet{Policies: batch})
	}
	for id, want := range target {
		if got := d.View().ACLPolicy(nil, id); got.Name != want.Name || len(batches) != 3 || len(remove) > 0 {
			t.Errorf("%s is named %s after %d batches and the deletion of %v", id, got.Name, len(batches), remove)
		}
	}
}

// TestLog checks that there is one line for each change of the state, not for each attempt.
func TestLog(t *testing.T) {
	p := newProgress("dc1", true, false)
	for i, step := range []struct {
		subject subject
		err     error
		line    string
	}{
		{configEntries, nil, ""}, {policies, errNoToken, "ACLs are not replicated"}, {policies, errNoToken, ""},
		{policies, nil, ""}, {roles, nil, "replicated from the primary datacenter dc1: config entries, policies, roles"}, {roles, nil, ""},
		{policies, wire.ErrNoDCPath, "the primary datacenter dc1 cannot be reached"}, {roles, wire.ErrDCNotAvailable, ""}, {policies, wire.ErrDCNotAvailable, ""},
		{policies, nil, ""}, {roles, errors.New("x"), "could not replicate the roles"}, {roles, errors.New("x"), ""}, {roles, nil, "replicated from"},
	} {
		if got := p.note(outcome{subject: step.subject, err: step.err}, "dc1", time.Time{}); !strings.HasPrefix(got, step.line) || step.line == "" && got != "" {
			t.Errorf("step %d: %q, want %q", i, got, step.line)
		}
	}
}
