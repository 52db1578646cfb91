package upgrade

import (
	"errors"
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

var oldest = flag.String("oldest", "", "absolute path of the oldest release from which the changelog promises a direct upgrade")

// TestUpgradeFromOldest upgrades one agent at a time, under load. That release has no proxies, so they start afterwards, with the CA and
// the intention that it has stored.
func TestUpgradeFromOldest(t *testing.T) {
	if *oldest == "" {
		t.Skip("needs the oldest release: run `make upgrade-oldest`, or pass -oldest PATH")
	}
	d, dc1, dc2 := federate(t, *oldest)
	stored := storeObjects(t, dc1)
	d.load = startLoad(d)
	d.check("oldest release")

	d.replaceServers(dc1, dc1.Servers, current, "upgrade")
	d.replaceClient(dc2, current, "upgrade") // before its servers, as the steps of 0.3.0 say
	d.replaceServers(dc2, dc2.Servers, current, "upgrade")
	d.replaceClient(dc1, current, "upgrade")

	stored.check(d, dc1, dc2)
	d.startMesh(dc1, dc2, current)
	d.await("the stored intention allows "+allowed, func() error { return d.callDatabase(allowed) })
	d.load.startCalls()
	d.check("mesh after the upgrade")
	d.load.finish()
	for _, dc := range d.datacenters {
		d.await("a clean status in "+dc.name, func() error {
			stdout, stderr, status := dc.client.Consul("status")
			if status != 0 {
				return errors.New(stdout + stderr)
			}
			return nil
		})
	}
}

// storedObjects identifies what the oldest release has written.
type storedObjects struct{ token, session, root string }

const lockKey = "app/lock"

func storeObjects(t *testing.T, dc *datacenter) storedObjects {
	c := dc.client.Client()
	policy, _, err := c.ACL().PolicyCreate(&api.ACLPolicy{Name: "app", Rules: `key_prefix "app/" { policy = "read" }`}, nil)
	agenttest.Check(t, err)
	created, _, err := c.ACL().TokenCreate(&api.ACLToken{Policies: []*api.ACLTokenPolicyLink{{ID: policy.ID}}}, nil)
	agenttest.Check(t, err)
	session, _, err := c.Session().CreateNoChecks(&api.SessionEntry{Node: "external"}, nil)
	agenttest.Check(t, err)
	_, _, err = c.KV().Acquire(&api.KVPair{Key: lockKey, Session: session}, nil)
	agenttest.Check(t, err)
	_, _, err = c.ConfigEntries().Set(&api.ServiceIntentionsConfigEntry{
		Kind: api.ServiceIntentions, Name: "db", Sources: []*api.SourceIntention{{Name: allowed, Action: api.IntentionActionAllow}},
	}, nil)
	agenttest.Check(t, err)
	agenttest.Check(t, c.Agent().ServiceRegister(&api.AgentServiceRegistration{Name: "local", Port: 80}))
	roots, _, err := c.Connect().CARoots(nil)
	agenttest.Check(t, err)
	return storedObjects{token: created.SecretID, session: session, root: roots.ActiveRootID}
}

// check reads the objects in the primary datacenter, through a client agent of each datacenter.
func (s storedObjects) check(d *deployment, datacenters ...*datacenter) {
	for _, dc := range datacenters {
		c, asApp := dc.client.Client(), &api.QueryOptions{Datacenter: "dc1", Token: s.token}
		lock, _, err := c.KV().Get(lockKey, asApp)
		if err != nil || lock == nil || lock.Session != s.session {
			d.Errorf("through %s, the lock is %+v (%v), want the session %s", dc.name, lock, err, s.session)
		}
		_, err = c.KV().Put(&api.KVPair{Key: lockKey}, &api.WriteOptions{Datacenter: "dc1", Token: s.token})
		if err == nil || !strings.Contains(err.Error(), "lacks permission 'key:write'") {
			d.Errorf("through %s, a write with the read-only token returns %v, want a denial", dc.name, err)
		}
		d.await("the stored service and root, through "+dc.name, func() error {
			instances, _, err := c.Catalog().Service("local", "", &api.QueryOptions{Datacenter: "dc1"})
			if err != nil || len(instances) != 1 {
				return errors.Join(err, fmt.Errorf("the service has %d instances", len(instances)))
			}
			roots, _, err := c.Connect().CARoots(nil)
			if err == nil && roots.ActiveRootID != s.root {
				err = fmt.Errorf("the active root is %s, want %s", roots.ActiveRootID, s.root)
			}
			return err
		})
	}
}
