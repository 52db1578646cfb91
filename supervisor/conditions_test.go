package supervisor

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages/statusrpc"
)

func TestConditionTable(t *testing.T) {
	table, start := conditionTable{}, time.Unix(1e9, 0)
	later := start.Add(condition.Lookup(condition.CannotReport).After)
	set := func(detail string, now time.Time) {
		table.set(&statusrpc.SetConditions{Actor: "a", Conditions: []statusrpc.Condition{{Cause: condition.CannotReport, Detail: detail}}}, now)
	}
	expect := func(now time.Time, want ...statusrpc.Condition) {
		t.Helper()
		if got := table.current(now); !slices.Equal(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	set("first", start)
	expect(later.Add(-time.Second))
	set("second", later)
	expect(later, statusrpc.Condition{Cause: condition.CannotReport, Detail: "second", Since: start})
	table.forget("a")
	expect(later)

	observed := &statusrpc.ObserveCondition{Condition: statusrpc.Condition{Cause: condition.ClockSkew}, For: time.Minute}
	table.observe(observed, start)
	table.observe(observed, later)
	expect(start.Add(time.Minute), statusrpc.Condition{Cause: condition.ClockSkew, Since: start})
	expect(later.Add(time.Minute))
	for i := range 1000 {
		observed.Condition.Peer = strconv.Itoa(i)
		table.observe(observed, later)
	}
	if n := len(table[conditionSource{observed: condition.ClockSkew}]); n != maxObserved {
		t.Errorf("the table holds %d observations", n)
	}
}

// TestStatusIsFiltered follows a client agent's conditions to the leader, and reads them with limited tokens.
func TestStatusIsFiltered(t *testing.T) {
	t.Parallel()
	c := newMatrixServer(t)
	c.client = newACLSite(t, "client", 2, c.server, false)
	c.startAgent(c.client)
	condition.Reporter{Supervisor: c.client.agent.root, Actor: "local"}.Set("test",
		statusrpc.Condition{Cause: condition.ClockSkew, Detail: "about-the-node"},
		statusrpc.Condition{Cause: condition.ClockSkew, Service: "db", Detail: "about-the-service"})
	c.server.await("the report", func() bool {
		return strings.Count(readOperator(t, c.server, "status", matrixManager), "about-the-") == 2
	})

	const node, service = `node "client" { policy = "read" }`, `service "db" { policy = "read" }`
	for i, tt := range []struct {
		rules string
		want  int
	}{{"", 0}, {service, 0}, {node, 1}, {node + "\n" + service, 2}} {
		name := strconv.Quote("p" + strconv.Itoa(i))
		c.must(t, c.server, "PUT /v1/acl/policy", `{"Name":`+name+`,"Rules":`+strconv.Quote("operator = \"read\"\n"+tt.rules)+`}`)
		token := c.must(t, c.server, "PUT /v1/acl/token", `{"Policies":[{"Name":`+name+`}]}`)
		for _, s := range []*site{c.server, c.client} {
			body := readOperator(t, s, "status", jsonField(token, "SecretID"))
			var status statusrpc.Status
			if err := json.Unmarshal([]byte(body), &status); err != nil || strings.Count(body, "about-the-") != tt.want || status.Hidden < 2-tt.want {
				t.Errorf("with %q: %s (%v)", tt.rules, body, err)
			}
		}
	}
}
