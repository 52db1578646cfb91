package secure

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/clock"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/network"
	"github.com/actor-consul/consul/messages/credentialrpc"
)

// TestRejectedJoins checks each rejection's error and audit record, and that its remedy works with the same data directory.
func TestRejectedJoins(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, 0)
	expired, used, revoked, valid := c.joinToken("-ttl=1ms"), c.joinToken("-uses=1"), c.joinToken(), c.joinToken()
	c.join("web", used).awaitWorking()
	_, revokedID, _ := decodeToken(t, revoked)
	c.consul("join-token", "revoke", revokedID)
	text, validID, secret := decodeToken(t, valid)
	encode := func(text string) string { return joinTokenPrefix + base64.RawURLEncoding.EncodeToString([]byte(text)) }
	changed := strings.Replace(text, secret, strings.ToLower(secret), 1)
	unchecked, _, _ := strings.Cut(changed, `,"sum":`) // as 0.5.0 writes it
	other := startCluster(t, 1, 0)                     // on a separate network, with the same address
	foreign := other.joinToken()
	other.servers[0].Kill()

	const create = "`consul join-token create`"
	m := c.join("db", valid[:len(valid)/2])
	m.expectExit("incomplete or damaged", create)
	for _, tt := range []struct{ token, reason string }{
		{c.token, "not a join token"},
		{encode(changed), "incomplete or damaged"},
		{encode(unchecked + "}"), "join token is wrong"},
		{expired, "join token expired at"},
		{used, "used up (1 of 1 uses)"},
		{revoked, "was revoked"},
		{foreign, "for a different cluster"},
		{c.joinToken("-server"), "is for servers; add -server"},
	} {
		m.setJoinToken(tt.token)
		m.Relaunch()
		m.expectExit(tt.reason, create)
		if strings.Contains(m.Output(), strings.TrimSpace(tt.token)) {
			t.Errorf("the error %q contains the token", tt.reason)
		}
	}
	m.setJoinToken(valid)
	m.Relaunch()
	m.awaitWorking()

	m = c.join("cache", valid, "-server")
	m.expectExit("is for client agents", "omit -server", "`consul join-token create -server`")
	m.args = m.args[:len(m.args)-1]
	m.Relaunch()
	m.awaitWorking()

	m = c.join("WEB", valid)
	m.expectExit("node name WEB is taken", "-node", "`consul credentials remove -keep-join-token WEB`")
	m.Name, m.args[1] = "web2", "web2"
	m.Relaunch()
	m.awaitWorking()

	c.awaitAuditRecord(`"PUT"`, "/v1/join-tokens", `{"type":"join-token","id":"`+validID+`"}`, `"200"`)
	c.awaitAuditRecord(`"DELETE"`, "/v1/join-token/", `"200"`)
	c.awaitAuditRecord(`"JOIN"`, validID, "node=web2", m.Addr, `"200"`)
	c.awaitAuditRecord(`"JOIN"`, validID, "node=WEB", m.Addr, `"403"`)
	c.awaitAuditRecord(`"JOIN"`, validID, "node=cache", "server=true", `"403"`)
	if list := c.consul("join-token", "list"); !strings.Contains(list, validID) || strings.Contains(list, revokedID) {
		t.Errorf("want %s and not %s in the list:\n%s", validID, revokedID, list)
	}
	if files, _ := c.servers[0].run(nil, "grep", "-rlF", "-e", secret, "-e", strings.TrimSpace(valid), c.servers[0].DataDir); files != "" {
		t.Errorf("the server stores a join token in %s", files)
	}
}

// awaitAuditRecord waits until one line of a server's audit log contains all parts.
func (c *cluster) awaitAuditRecord(parts ...string) {
	c.Helper()
	agenttest.Retry(c, fmt.Sprint("no audit record with ", parts), func() error {
		var log string
		for _, s := range c.servers {
			log += s.read("audit/audit.json")
		}
		for line := range strings.Lines(log) {
			if !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) }) {
				return nil
			}
		}
		return errors.New(log)
	})
}

// TestDelayedJoin checks the errors after which an agent keeps trying: an unreachable server and a wrong clock.
func TestDelayedJoin(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, 0)
	server, token := c.servers[0], c.joinToken("-uses=1")
	server.Kill()
	m := c.join("web", token)
	m.AwaitOutput(server.ServerAddr + ".*connection refused; check that it is running, and that no firewall")
	agenttest.Require(t, clock.Set(m.Pid(), -2*time.Hour))
	server.Restart()
	m.AwaitOutput("not valid by this machine's clock; synchronize the clocks")
	agenttest.Check(t, clock.Set(m.Pid(), 30*time.Minute))
	m.AwaitOutput("clock differs from the leader's by 30m.*; synchronize the clocks")
	agenttest.Check(t, clock.Set(m.Pid(), 0))
	m.awaitWorking()
}

func TestJoinThroughFirewall(t *testing.T) {
	nightly(t)
	t.Parallel()
	c := startCluster(t, 1, 0)
	c.network.Cut(1, 0)
	m := c.join("web", c.joinToken())
	m.AwaitOutput(c.servers[0].ServerAddr + ".*no firewall blocks this TCP port")
	c.network.Heal()
	m.awaitWorking()
}

// TestInterruptedJoin kills a joining agent at its first packet, then at its second, and so on. Its token has a single use.
func TestInterruptedJoin(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, 0)
	c.clients = append(c.clients, c.joinWithInterruptions("web"))
	c.servers = append(c.servers, c.joinWithInterruptions("s2", "-server"))
	c.awaitWorking()
}

func (c *cluster) joinWithInterruptions(name string, role ...string) *machine {
	host, token := c.hosts, c.joinToken(append(role, "-uses=1")...)
	seen, lostResponses := map[flow]int{}, 0 // the attempt that opened each connection
	m := c.join(name, token, role...)
	m.Kill()
	for attempt, joined := 1, false; !joined; attempt++ {
		var packets atomic.Int64
		c.network.Filter(func(p network.Packet) bool {
			f, payload := parsePacket(p)
			if seen[f] == 0 {
				seen[f] = attempt
			}
			return (p.From == host || p.To == host) && seen[f] == attempt && len(payload) > 0 && packets.Add(1) >= int64(attempt)
		})
		m.Relaunch()
		m.Await("reach the next packet", func() bool { return packets.Load() >= int64(attempt) })
		m.Kill()
		joined = m.credentials().Cert != ""
		if !joined && slices.ContainsFunc(c.credentialStatus().Nodes, func(n credentialrpc.NodeStatus) bool { return n.Node == name }) {
			lostResponses++
		}
	}
	if lostResponses == 0 {
		c.Errorf("%s was never killed between its enrollment and the response", name)
	}
	c.network.Heal()
	m.Restart()
	c.join(name+"-again", token, role...).expectExit("used up (1 of 1 uses)")
	return m
}
