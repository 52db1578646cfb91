package local

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/actor-consul/consul/messages"
)

// TestChangesDoNotCopyOtherServices counts the bytes that some changes and their views allocate.
func TestChangesDoNotCopyOtherServices(t *testing.T) {
	allocated := func(services int) uint64 {
		s := newStateWith(t)
		for i := range services {
			_ = s.do(web(fmt.Sprint("w", i), ttlCheck(fmt.Sprint("c", i), "")))
		}
		s.view()
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for i := range 100 {
			id := fmt.Sprint("w", i, "x")
			for _, request := range []any{web(id, ttlCheck(id, "")), &messages.SetCheckStatus{ID: id, Status: "passing"}, &messages.DeregisterService{ID: id}} {
				if err := s.do(request); err != nil {
					t.Fatal(err)
				}
				s.view()
			}
		}
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	if small, large := allocated(200), allocated(2000); large > 2*small {
		t.Errorf("%d bytes among 200 services, but %d among 2,000", small, large)
	}
}

// TestViewMatchesRegistrations compares the view and its indexes with a scan of the state, after each of many random requests.
func TestViewMatchesRegistrations(t *testing.T) {
	random, s := rand.New(rand.NewPCG(3, 4)), newStateWith(t)
	ids := []string{"", "a", "b", "c", "d"}
	pick := func() string { return ids[random.IntN(len(ids))] }
	for step := range 2000 {
		service := web(pick(), ttlCheck(pick(), ""))
		service.Service.Service, service.Token = pick(), pick()
		_ = s.do([]any{ // some requests are invalid
			service, &messages.RegisterCheck{CheckDefinition: ttlCheck(pick(), pick())}, &messages.SetCheckStatus{ID: pick(), Status: "warning"},
			&messages.DeregisterService{ID: pick()}, &messages.DeregisterCheck{ID: pick()},
		}[random.IntN(5)])
		v, instances, checks := s.view(), map[string][]string{}, map[string][]string{}
		same := v.Services.Len() == len(s.services) && v.Checks.Len() == len(s.checks) && v.Runs.Len() == len(s.checks)
		for _, id := range slices.Sorted(maps.Keys(s.services)) {
			svc := s.services[id]
			instances[svc.def.Service] = append(instances[svc.def.Service], id)
			same = same && v.Services.Get(id) == svc.def && v.Tokens.Get(id) == svc.token
		}
		for _, id := range slices.Sorted(maps.Keys(s.checks)) {
			c := s.checks[id]
			checks[c.def.ServiceID] = append(checks[c.def.ServiceID], id)
			same = same && v.Checks.Get(id) == c.def && v.Runs.Get(id) == c.run
		}
		for _, key := range ids {
			same = same && slices.Equal(v.Instances.Get(key), instances[key]) && slices.Equal(v.ChecksOf.Get(key), checks[key])
		}
		if !same {
			t.Fatalf("after step %d, the view has %q, but the state has %v and %v", step, summary(v), instances, checks)
		}
	}
}
