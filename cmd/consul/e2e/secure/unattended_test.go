package secure

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// startFleet starts three servers and two client agents concurrently. The client agents have a permanent join token.
func startFleet(t *testing.T, seeds int) *fleet {
	t.Helper()
	f := newFleet(newCluster(t), seeds)
	f.addServers("s1", "s2", "s3")
	f.addClient("c1", f.clientToken)
	f.addClient("c2", f.clientToken)
	f.awaitSettled()
	return f
}

func TestUnattendedCluster(t *testing.T) {
	t.Parallel()
	f := startFleet(t, 3)
	f.replaceServers(func(i int) { f.servers[i].rebuild() })
}

// TestRebuildAtNewAddresses also has a client agent that is off meanwhile, so that only its retry_join leads to a server.
func TestRebuildAtNewAddresses(t *testing.T) {
	nightly(t)
	t.Parallel()
	f := startFleet(t, 8)
	off := f.clients[1]
	off.Interrupt()
	off.Wait()
	f.clients = f.clients[:1]
	f.replaceServers(func(int) {
		old := f.servers[0]
		old.Kill()
		f.servers = f.servers[1:]
		f.addServers(old.Name)
	})
	f.rotateKeys()
	off.Relaunch()
	f.clients = append(f.clients, off)
	f.awaitSettled()
	off.awaitService(off.Name)
}

// replaceServers calls replace for each server while a client agent writes. Every server must then have all acknowledged writes.
func (f *fleet) replaceServers(replace func(i int)) {
	f.Helper()
	ctx, stop := context.WithCancel(f.Context())
	defer stop()
	var count atomic.Int64
	client, result := f.clients[0], make(chan []string, 1)
	go func() {
		var acknowledged []string
		for i, tick := 0, time.Tick(loadInterval/5); ctx.Err() == nil; <-tick {
			i++
			key := fmt.Sprint("ledger/", i)
			if _, err := client.Manager().KV().Put(&api.KVPair{Key: key}, nil); err == nil { // a write may fail with the leader
				acknowledged = append(acknowledged, key)
				count.Add(1)
			}
		}
		result <- acknowledged
	}()
	awaitWrite := func() {
		before := count.Load()
		client.Await("acknowledge a write", func() bool { return count.Load() > before })
	}
	for i := range f.servers {
		awaitWrite()
		began := time.Now()
		replace(i)
		f.awaitSettled()
		f.Logf("replaced server %d in %v", i+1, time.Since(began).Round(time.Millisecond))
	}
	awaitWrite()
	stop()
	acknowledged := <-result
	for _, s := range f.servers {
		agenttest.Retry(f, "the writes on "+s.Name, func() error {
			stored, _, err := s.Manager().KV().Keys("ledger/", "", &api.QueryOptions{AllowStale: true})
			if i := slices.IndexFunc(acknowledged, func(key string) bool { return !slices.Contains(stored, key) }); err == nil && i >= 0 {
				return fmt.Errorf("%s is lost", acknowledged[i])
			}
			return err
		})
	}
	f.Logf("all servers have the %d acknowledged writes", len(acknowledged))
}

func TestMoreServersThanExpected(t *testing.T) {
	nightly(t)
	t.Parallel()
	f := newFleet(newCluster(t), 5)
	f.addServers("s1", "s2", "s3", "s4", "s5")
	f.awaitSettled()
}

// TestAdditionalServers starts enough servers for a second cluster, with initial keys that the running cluster no longer uses.
func TestAdditionalServers(t *testing.T) {
	nightly(t)
	t.Parallel()
	f := startFleet(t, 8)
	f.consul("credentials", "rotate-gossip-key")
	f.addServers("s4", "s5", "s6")
	f.awaitSettled()
	for _, s := range f.servers[3:] {
		if strings.Contains(s.Output(), "No running cluster was found") {
			t.Errorf("%s tried to create a cluster", s.Name)
		}
	}
}

// TestAllServersLost starts new servers with the initial secrets. Client agents return by themselves.
func TestAllServersLost(t *testing.T) {
	nightly(t)
	t.Parallel()
	for _, rotation := range []string{"", "rotate-gossip-key", "rotate-ca"} {
		t.Run(cmp.Or(rotation, "no rotation"), func(t *testing.T) {
			t.Parallel()
			f := startFleet(t, 3)
			f.addClient("short-lived", f.joinToken("-ephemeral")).awaitWorking()
			if rotation != "" {
				f.consul("credentials", rotation)
			}
			backup := f.backUp()
			for _, s := range f.servers {
				s.Kill()
			}
			for _, s := range f.servers {
				s.rebuild()
			}
			for _, s := range f.servers {
				s.awaitWorking()
			}
			f.restore(backup)
			f.consul("snapshot", "activate")
			f.awaitSettled()
			f.rotateKeys() // which waits until the client agents have fetched their credentials
			for _, m := range f.clients {
				m.Await("trust only the current CA", func() bool { return slices.Equal(m.credentials().Roots, f.servers[0].credentials().Roots) })
				m.awaitService(m.Name)
			}
			f.awaitSettled()
		})
	}
}

// TestRetiredSecretsStayRetired rebuilds all servers from initial secrets that the lost cluster had made worthless.
func TestRetiredSecretsStayRetired(t *testing.T) {
	t.Parallel()
	f := newFleet(newCluster(t), 3)
	f.addServers("s1", "s2", "s3")
	f.awaitSettled()
	f.rotateKeys()
	acl := f.servers[0].Manager().ACL()
	initial, _, err := acl.TokenReadSelf(nil)
	agenttest.Check(t, err)
	second, _, err := acl.TokenCreate(&api.ACLToken{Policies: initial.Policies}, nil)
	agenttest.Check(t, err)
	f.useToken(second.SecretID)
	f.consul("acl", "token", "delete", "-accessor-id", initial.AccessorID)
	f.consul("join-token", "revoke", strings.TrimSpace(f.serverToken))
	f.consul("join-token", "revoke", strings.TrimSpace(f.clientToken))
	group, backup := f.joinToken(), f.backUp()
	newer := f.addClient("newer", group)
	newer.awaitWorking()
	saved := newer.credentials()

	for _, s := range f.servers {
		s.Kill()
	}
	for _, s := range f.servers {
		s.args = append(s.args, "-await-restore")
		s.rebuild()
	}
	f.useToken(initial.SecretID)
	agenttest.Retry(t, "list the new servers", func() error {
		_, err := f.servers[0].consul("credentials", "list")
		return err
	})
	expectText(t, "the preview", f.consul("snapshot", "restore", "-dry-run", backup),
		"management.token would stop working", "Current join tokens that would stop working", "would not work: s1, s2, s3")
	f.consul("snapshot", "restore", backup)
	f.useToken(second.SecretID)
	for _, m := range f.all() {
		m.Await("have only the saved keys", func() bool {
			c := m.credentials()
			return slices.Equal(c.Roots, saved.Roots) && slices.Equal(c.GossipKeys, saved.GossipKeys)
		})
	}
	f.expectTokens(false, initial.SecretID)
	f.join("stranger", f.clientToken).AwaitOutput("was revoked")
	f.addClient("latest", group)
	f.awaitWorking()
	newer.awaitService("newer")
}

// TestFirstServerLosesItsDisk also follows the remedy in the error.
func TestFirstServerLosesItsDisk(t *testing.T) {
	nightly(t)
	t.Parallel()
	c := newCluster(t)
	for _, host := range c.network.Hosts[:3] {
		c.args = append(c.args, "-retry-join", host.IP)
	}
	first, f := c.found("s1"), &fleet{cluster: c}
	token := c.joinToken("-server")
	c.servers = append(c.servers, c.join("s2", token, "-server"), c.join("s3", token, "-server"))
	f.awaitSettled()
	c.consul("kv", "put", "before", "the loss")

	first.rebuild()
	first.expectExit("does not create a second cluster", "`consul join-token create -server`", "-join-token-file")
	c.leader()
	first.setJoinToken(c.joinToken("-server"))
	first.args = append(first.args, "-join-token-file", first.tokenFile)
	first.Relaunch()
	f.awaitSettled()
	expectText(t, "the key", c.consul("kv", "get", "before"), "the loss")
}

// TestRebuiltFirstServerWithoutJoinAddresses creates a second cluster with the same keys, which the other agents would trust.
func TestRebuiltFirstServerWithoutJoinAddresses(t *testing.T) {
	nightly(t)
	t.Parallel()
	f := newFleet(newCluster(t), 0)
	first := f.join("s1", f.serverToken, "-server", "-bootstrap")
	f.servers = append(f.servers, first)
	for _, name := range []string{"s2", "s3"} {
		f.servers = append(f.servers, f.join(name, f.serverToken, "-server", "-retry-join", first.Addr))
	}
	f.awaitSettled()
	first.rebuild()
	first.expectExit("has created an empty cluster")
}
