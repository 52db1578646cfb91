package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// interopRights has the arguments of an agent in a cluster that denies by default. The same configuration is for
// Consul and for us.
var interopRights = []string{"-hcl", fmt.Sprintf(
	`acl { enabled = true, default_policy = "deny", enable_token_persistence = true, tokens { initial_management = %[1]q, agent = %[1]q } }`, chaosManager)}

// TestInteropRights has a cluster with access control whose servers are replaced one by one: first Consul's by ours,
// then ours by Consul's. Policies, roles, tokens and what they allow must survive each step, and archives must move
// in both directions.
func TestInteropRights(t *testing.T) {
	if *agenttest.ConsulBinary == "" {
		t.Skip("needs HashiCorp Consul: make interop ARGS='-consul-binary PATH'")
	}
	c := agenttest.StartCluster(t, agenttest.Spec{Servers: 1, Options: agenttest.Options{Addr: loopback(101), Binary: *agenttest.ConsulBinary, Token: chaosManager, Args: interopRights}})
	theirs := c.Leader()
	guarded := fillWithRights(t, theirs)

	client := c.AddClient(*agenttest.ConsulBinary)
	guarded.check(client)

	ours := c.AddServer("", "-bootstrap-expect=2")
	agenttest.AwaitVoters(theirs, ours)
	guarded.check(ours)
	archive := filepath.Join(t.TempDir(), "consul.snap")
	guarded.save(theirs, archive)

	leaveForGood(theirs)
	agenttest.AwaitVoters(ours)
	ours.AwaitLeader()
	guarded.check(ours)
	guarded.check(client) // Consul's client agent at our server
	guarded.restore(ours, archive)
	guarded.save(ours, archive)

	back := c.AddServer(*agenttest.ConsulBinary, "-bootstrap-expect=2")
	agenttest.AwaitVoters(ours, back)
	leaveForGood(ours)
	agenttest.AwaitVoters(back)
	back.AwaitLeader()
	guarded.check(back)
	guarded.restore(back, archive)
}

// rightsOfTokens has the tokens of the cluster, with a key that each may read and one that it may not.
type rightsOfTokens struct {
	t      *testing.T
	tokens map[string]string // the secret by the name of what gives the rights
}

func withToken(a *agenttest.Agent, secret string) *api.Client {
	cfg := api.DefaultConfig()
	cfg.Address, cfg.HttpClient, cfg.Token = a.HTTPAddr, a.HTTPClient(), secret
	c, err := api.NewClient(cfg)
	if err != nil {
		panic(err) // the configuration is complete
	}
	return c
}

// fillWithRights creates a policy, a role, and tokens with them.
func fillWithRights(t *testing.T, a *agenttest.Agent) *rightsOfTokens {
	t.Helper()
	r := &rightsOfTokens{t: t, tokens: map[string]string{}}
	acl := a.Manager().ACL()
	a.Await("have the first token", func() bool { _, _, err := acl.TokenReadSelf(nil); return err == nil })
	policy, _, err := acl.PolicyCreate(&api.ACLPolicy{Name: "reads", Rules: `key_prefix "open/" { policy = "read" }`}, nil)
	if err != nil {
		t.Fatal(err)
	}
	role, _, err := acl.RoleCreate(&api.ACLRole{Name: "readers", Policies: []*api.ACLRolePolicyLink{{ID: policy.ID}}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, token := range map[string]*api.ACLToken{
		"policy": {Policies: []*api.ACLTokenPolicyLink{{ID: policy.ID}}},
		"role":   {Roles: []*api.ACLTokenRoleLink{{ID: role.ID}}},
	} {
		made, _, err := acl.TokenCreate(token, nil)
		if err != nil {
			t.Fatal(err)
		}
		r.tokens[name] = made.SecretID
	}
	for _, key := range []string{"open/k", "closed/k"} {
		if _, err := a.Manager().KV().Put(&api.KVPair{Key: key, Value: []byte(key)}, nil); err != nil {
			t.Fatal(err)
		}
	}
	return r
}

// check waits until an agent lets each token read what it may, and refuses the rest.
func (r *rightsOfTokens) check(a *agenttest.Agent) {
	r.t.Helper()
	for name, secret := range r.tokens {
		kv := withToken(a, secret).KV()
		a.Await("accept the token with a "+name, func() bool {
			pair, _, err := kv.Get("open/k", nil)
			return err == nil && pair != nil && string(pair.Value) == "open/k"
		})
		if pair, _, err := kv.Get("closed/k", nil); err == nil || !strings.Contains(err.Error(), "Permission denied") {
			r.t.Errorf("%s answers the token with a %s for a closed key: %v, %v", a.Name, name, pair, err)
		}
	}
	if _, _, err := withToken(a, "").KV().Get("open/k", nil); err == nil {
		r.t.Errorf("%s shows a key to a client without a token", a.Name)
	}
}

func (r *rightsOfTokens) save(a *agenttest.Agent, archive string) {
	r.t.Helper()
	a.Await("save a snapshot", func() bool { // Consul refuses for a moment after the peer set has changed
		_, _, status := a.Consul("snapshot", "save", "-token="+chaosManager, archive)
		return status == 0
	})
	if info, err := os.Stat(archive); err != nil || info.Size() == 0 {
		r.t.Fatal(info, err)
	}
}

// restore restores an archive after a token was deleted, which must come back.
func (r *rightsOfTokens) restore(a *agenttest.Agent, archive string) {
	r.t.Helper()
	token, _, err := withToken(a, r.tokens["role"]).ACL().TokenReadSelf(nil)
	if err != nil {
		r.t.Fatal(err)
	}
	if _, err := a.Manager().ACL().TokenDelete(token.AccessorID, nil); err != nil {
		r.t.Fatal(err)
	}
	if _, errs, status := a.Consul("snapshot", "restore", "-token="+chaosManager, archive); status != 0 {
		r.t.Fatalf("%s does not restore the snapshot: %s", a.Name, errs)
	}
	r.check(a)
}

// leaveForGood has an agent leave its cluster, and waits for the end of its process.
func leaveForGood(a *agenttest.Agent) {
	a.Consul("leave", "-token="+chaosManager)
	a.Wait()
}
