package secure

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

// TestSameCommandLine restarts each agent after the cluster has grown, and its join token has expired or is gone.
func TestSameCommandLine(t *testing.T) {
	nightly(t)
	t.Parallel()
	c := startCluster(t, 2, 1)
	const ttl = 15 * time.Second
	c.servers = append(c.servers, c.join("s3", c.joinToken("-server", "-ttl", ttl.String()), "-server"))
	c.clients = append(c.clients, c.join("c2", c.joinToken("-ttl", ttl.String())))
	realtime.Sleep(ttl) // the tokens expire
	c.awaitWorking()
	agenttest.Check(t, errors.Join(os.Remove(c.servers[1].tokenFile), os.Remove(c.clients[0].tokenFile)))
	for _, stop := range []func(*machine){(*machine).Kill, (*machine).Terminate, (*machine).Interrupt} {
		for _, m := range c.all() {
			stop(m)
			m.Wait()
			m.Restart()
			c.awaitWorking()
			c.leader().AwaitHealthy(len(c.servers))
		}
	}
	c.awaitClean()
}

// TestClusterOutage also restarts the first server with -bootstrap, and the others without their join tokens.
func TestClusterOutage(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, 1, certTTL(shortTTL)...)
	c.consul("kv", "put", "before", "the outage")
	c.outlastCertificates(slices.Concat(c.clients, c.servers)...)
	expectText(t, "the key", c.consul("kv", "get", "before"), "the outage")
}

func TestMachineOutage(t *testing.T) {
	nightly(t)
	t.Parallel()
	c := startCluster(t, 3, 1, certTTL(shortTTL)...)
	c.outlastCertificates(c.clients[0], c.leader())
	c.outlastCertificates(c.servers...) // the client agent's certificate expires while it runs
}

// outlastCertificates kills agents, and restarts them in order after their certificates have expired.
func (c *cluster) outlastCertificates(machines ...*machine) {
	c.Helper()
	for _, m := range machines {
		m.Kill()
		agenttest.Check(c, os.RemoveAll(m.tokenFile))
	}
	realtime.Sleep(shortTTL + time.Second) // the outage
	for _, m := range machines {
		if expiry := m.certificate().Leaf.NotAfter; time.Now().Before(expiry) {
			c.Fatalf("the certificate of %s is valid until %v", m.Name, expiry)
		}
		m.Restart()
	}
	c.awaitWorking()
	c.awaitClean()
}

func TestMissedRotations(t *testing.T) {
	nightly(t)
	t.Parallel()
	c := startCluster(t, 3, 1)
	old, server, client, token := c.currentKeys(), c.servers[0], c.clients[0], c.joinToken()
	_, err := client.consul("credentials", "rotate-ca", "-skip", server.Name)
	expectText(t, "the error for skipping a Raft peer", fmt.Sprint(err), "cannot skip the server s1", "`consul credentials remove -keep-join-token s1`")
	server.Kill()
	client.Kill()
	c.leader()
	c.consul("credentials", "rotate-gossip-key", "-detach")
	c.awaitRotationBlockedBy(server, client)
	c.consul("credentials", "rotate-gossip-key", "-skip", server.Name, "-skip", client.Name)
	c.servers[1].AwaitOutput("EventMemberFailed: " + server.Name)
	c.consul("force-leave", server.Name)
	c.consul("credentials", "rotate-ca", "-detach")
	c.awaitRotationBlockedBy(client)
	c.consul("credentials", "rotate-ca", "-skip", client.Name)
	agenttest.Check(t, os.Remove(client.tokenFile))
	client.Restart()
	server.Restart()
	c.clients = append(c.clients, c.join("late", token)) // the token pins the retired CA
	c.awaitWorking()
	c.awaitClean()
	c.expectRetired(old)
}

// TestTokenBeforeReplay checks that a restarted server does not call a valid token unknown, which would abort a rotation's command.
func TestTokenBeforeReplay(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, 0)
	c.servers[0].Kill()
	c.servers[1].Restart()
	_, err := c.servers[1].consul("credentials", "list")
	expectText(t, "the error", fmt.Sprint(err), "No cluster leader")
}
