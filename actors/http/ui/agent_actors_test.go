package ui

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages"
)

func TestActorsPage(t *testing.T) {
	actors := []messages.ActorInfo{{Name: "agent"}, {Name: "health", Parent: "agent", State: messages.ActorRunning, Purpose: "health checks"}}
	for i := range 20 {
		actors = append(actors, messages.ActorInfo{Name: fmt.Sprint("health/check", i), Parent: "health", State: messages.ActorRunning})
	}
	actors = append(actors, messages.ActorInfo{Name: "health/" + hostile, Parent: "health", State: messages.ActorHung},
		messages.ActorInfo{Name: "dns", Parent: "agent", State: messages.ActorRunning, Served: 1234, LastFailure: hostile})
	api := cluster("web")
	api.answers["/v1/agent/actors"] = actors
	plan := []messages.LeaveProgress{{Step: "drain DNS queries", Owner: "dns", Budget: 2 * time.Second}}
	got := get(New(Config{API: api, Datacenter: "dc1", LeavePlan: plan}), "/ui/dc1/agent/actors").Body.String()
	inOrder(t, got, `aria-current="page">Actors|>health<|health checks|10 not shown|>check9<|hung|>dns<|1234|Leave plan|drain DNS queries|2s`)
	staysText(t, got)
	if strings.Contains(got, "check10") {
		t.Error("the page has a row for every check")
	}
}
