package cluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages/agentrpc"
)

func TestActorsTree(t *testing.T) {
	actors := []agentrpc.Actor{
		{Name: "agent", State: "running"},
		{Name: "health", Parent: "agent", State: "running", Busy: 0.05},
		{Name: "health/db", Parent: "health", State: "running", Restarts: 2},
		{Name: "health/web/1", Parent: "health", State: "hung", Busy: 0.5, Message: "health.probeDone"},
		{Name: "dns", Parent: "agent", State: "running", Served: 100, Purpose: "the DNS listener"},
	}
	const want = `Actor        State    Restarts  Busy  Current message   Served  Purpose
agent        running  -         -     -                 -       -
├─ health    running  0         5%    -                 -       -
│  ├─ web/1  hung     0         50%   health.probeDone  -       -
│  └─ db     running  2         0%    -                 -       -
└─ dns       running  0         0%    -                 100     the DNS listener`
	if got := actorsTree(actors); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	for i := range 100 {
		actors = append(actors, agentrpc.Actor{Name: fmt.Sprint("health/", i), Parent: "health"})
	}
	if got := actorsTree(actors); !strings.Contains(got, "└─ 92 more") || !strings.Contains(got, "web/1") {
		t.Errorf("with many children:\n%s", got)
	}
}
