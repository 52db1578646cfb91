package locks

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// TestHealthyJobSurvives restarts the holder's agent and the leader. A client agent leaves on SIGTERM, which invalidates the session.
func TestHealthyJobSurvives(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, slots := range []int{1, 2} {
		t.Run(fmt.Sprint(slots), func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, slots)
			client := c.Clients[0]
			awaitNode(t, client)
			var holders []*contender
			for range slots {
				k := c.contend(3, "plain", "-monitor-retry=53") // a busy machine restarts agents slowly
				client.Await("start the job", k.started)
				holders = append(holders, k)
			}
			for _, outage := range []func(){
				func() { c.Leader().Restart() },
				client.Restart,
				func() { client.Terminate(); client.Wait(); client.Restart() },
			} {
				rival := c.contend(slices.Index(c.Servers, c.Others(c.Leader())[0]), "none")
				outage()
				for _, k := range holders {
					awaitLocked(t, k, client)
				}
				if rival.started() {
					t.Fatal("another contender has started its command")
				}
			}
			for _, k := range holders {
				fmt.Fprintln(k.finish)
				if <-k.exited; k.status != 0 {
					t.Errorf("%s exited with %d", k.name, k.status)
				}
			}
		})
	}
}

// awaitNode waits until sessions can be created for the agent.
func awaitNode(t *testing.T, a *agenttest.Agent) {
	agenttest.Retry(t, "register the node", func() error {
		_, _, err := a.Client().Session().Create(nil, nil)
		return err
	})
}

// awaitLocked waits until the contender's session has locked a key.
func awaitLocked(t *testing.T, k *contender, via *agenttest.Agent) {
	agenttest.Retry(t, "hold the lock", func() error {
		if !k.running() {
			t.Fatalf("%s exited with %d", k.name, k.status)
		}
		id, err := sessionOf(k, via)
		pairs, _, listErr := via.Client().KV().List("jobs/", nil)
		if id == "" || !slices.ContainsFunc(pairs, func(p *api.KVPair) bool { return p.Session == id }) {
			return errors.Join(errors.New("its session has locked no key"), err, listErr)
		}
		return nil
	})
}

// TestWaitingContenderSurvives restarts a contender's agent, which leaves and so invalidates the contender's session.
func TestWaitingContenderSurvives(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := startCluster(t, 1)
	client := c.Clients[0]
	awaitNode(t, client)
	holder := c.contend(0, "plain", "-monitor-retry=53")
	client.Await("start the job", holder.started)
	waiter := c.contend(3, "plain", "-monitor-retry=53")
	agenttest.Retry(t, "wait for the lock", func() error {
		if id, err := sessionOf(waiter, client); id == "" {
			return errors.Join(errors.New("the contender has no session"), err)
		}
		return nil
	})
	client.Terminate()
	client.Wait()
	client.Restart()
	fmt.Fprintln(holder.finish)
	client.Await("start the second job", func() bool { return waiter.started() || !waiter.running() })
	if !waiter.started() {
		t.Errorf("the contender exited with %d", waiter.status)
	}
}
