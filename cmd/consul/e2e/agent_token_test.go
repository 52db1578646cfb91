package e2e

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// TestServiceWithoutAgentToken takes a service through its life with a token that may write only that service.
func TestServiceWithoutAgentToken(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const root, unknown = "11111111-1111-1111-1111-111111111111", "22222222-2222-2222-2222-222222222222"
	for name, agentToken := range map[string]string{"missing": "", "unknown": unknown} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := agenttest.StartCluster(t, agenttest.Spec{
				Servers: 1, Options: agenttest.Options{Token: root, Args: []string{"-hcl", `acl { enabled = true, default_policy = "deny" }`}},
				ServerArgs: []string{"-hcl", fmt.Sprintf(`acl { tokens { initial_management = %q } }`, root)},
			})
			manager := cluster.Leader().Manager()
			a := cluster.AddClient("", "-hcl", fmt.Sprintf(`acl { tokens { agent = %q } }`, agentToken))
			agenttest.Retry(t, "the leader registers the node", func() error {
				node, _, err := manager.Catalog().Node(a.Name, nil)
				if err == nil && node == nil {
					return errors.New("no node")
				}
				return err
			})
			policy, _, err := manager.ACL().PolicyCreate(&api.ACLPolicy{Name: "shop", Rules: `service "shop" { policy = "write" }`}, nil)
			agenttest.Check(t, err)
			token, _, err := manager.ACL().TokenCreate(&api.ACLToken{Policies: []*api.ACLLink{{ID: policy.ID}}}, nil)
			agenttest.Check(t, err)
			a.SetManagementToken(token.SecretID)
			agent := a.Manager().Agent()
			catalogHas := func(want ...string) {
				t.Helper()
				agenttest.Retry(t, fmt.Sprint("the catalog has ", want), func() error {
					got, err := instancesOf(manager, "shop")
					if err == nil && !slices.Equal(got, want) {
						return fmt.Errorf("it has %q", got)
					}
					return err
				})
			}
			register := func(port int) {
				t.Helper()
				shop := &api.AgentServiceRegistration{Name: "shop", Port: port, Check: &api.AgentServiceCheck{CheckID: "up", TTL: "1h"}}
				agenttest.Retry(t, "the registration", func() error { return agent.ServiceRegister(shop) })
			}

			register(80)
			catalogHas("80", "up critical")
			agenttest.Check(t, agent.PassTTL("up", ""))
			catalogHas("80", "up passing")
			register(81)
			catalogHas("81", "up passing")
			agenttest.Check(t, agent.CheckRegister(&api.AgentCheckRegistration{Name: "warm", ServiceID: "shop", AgentServiceCheck: api.AgentServiceCheck{TTL: "1h"}}))
			catalogHas("81", "up passing", "warm critical")
			agenttest.Check(t, agent.CheckDeregister("warm"))
			catalogHas("81", "up passing")
			if agentToken == "" { // after a leave, the catalog has lost everything
				a.Interrupt()
				a.Wait()
				catalogHas()
				a.Restart()
				catalogHas("81", "up passing")
			}
			agenttest.Retry(t, "the deregistration", func() error { return agent.ServiceDeregister("shop") })
			catalogHas()

			node, _, err := manager.Catalog().Node(a.Name, nil)
			agenttest.Check(t, err)
			if len(node.Node.TaggedAddresses) > 0 {
				t.Errorf("the agent has updated its node without node:write: %+v", node.Node)
			}
		})
	}
}

// instancesOf returns the port of each instance of a service, followed by the ID and status of its checks.
func instancesOf(client *api.Client, service string) (all []string, err error) {
	instances, _, err := client.Health().Service(service, "", false, nil)
	for _, one := range instances {
		all = append(all, fmt.Sprint(one.Service.Port))
		for _, c := range one.Checks {
			if c.CheckID != "serfHealth" {
				all = append(all, c.CheckID+" "+c.Status)
			}
		}
	}
	return all, err
}
