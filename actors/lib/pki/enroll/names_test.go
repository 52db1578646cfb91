package enroll_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
)

func TestGrant(t *testing.T) {
	cluster, peers := new(enroll.Cluster), []messages.RaftServer{{Address: "10.0.0.1:8300"}, {Address: "[fd00::2]:8300"}}
	servers := map[string][]string{"s1": {"10.0.0.1", "s1", "lb.internal", "lb.example.com", "consul.service.alt.internal"}, "s2": {"fd00::2"}}
	for name, want := range map[string]string{
		"10.0.0.9": "10.0.0.9", "FD00:0::9": "fd00::9", "Web.": "web", "3f2a9c": "3f2a9c", "host.docker.internal": "host.docker.internal",

		"10.0.0.1": "", "::ffff:10.0.0.1": "", "fd00:0:0::2": "", "10.0.0.1.": "", "010.0.0.1": "", "0.0.0.0": "", "fe80::1%eth0": "",
		"S1.": "", "s1.ec2.internal": "", "LB.internal.": "", "lb.example.com": "", "*.internal": "", "*": "", "": "",
		"server.dc1.corp.internal": "", "SERVER.DC1.CORP.INTERNAL.": "", "corp.internal": "", "server.dc1.consul": "", "consul": "",
		"s2.node.alt.internal": "", "a..internal": "", "-a": "", "a b": "", "büro": "", "7": "", strings.Repeat("a", 64): "",
	} {
		for _, node := range []string{"web", name} { // its node name gives a client agent none of the forbidden names
			if got := strings.Join(cluster.Grant(node, "Corp.Internal.", []string{name}, servers, peers), " "); got != want {
				t.Errorf("node %q requests %q: got %q, want %q", node, name, got, want)
			}
		}
	}
	public := []string{"web.example.com", "www.example.com"}
	if got := cluster.Grant("WEB.example.com", "consul.", public, servers, peers); !slices.Equal(got, public[:1]) {
		t.Errorf("got the public names %q, want only the node name", got)
	}
	if got := cluster.Grant("web", "consul.", []string{"web"}, servers, append(peers, messages.RaftServer{Address: "10.0.0.3:8300"})); got != nil {
		t.Errorf("got %q, although a server's names are unknown", got)
	}
}

// A copy of the first CA applies its constraints also to the certificates of its successors.
func TestNameConstraints(t *testing.T) {
	ca := must(agentca.New(agentca.Options{Constraints: []string{"consul", "localhost", "Corp.internal"}}, time.Now()))
	agent := enroll.Agent{CertTTL: time.Hour, Names: enroll.Names{Detected: []string{"host", "odd name", "a.corp.internal", "10.0.0.1"}}}
	for rotations := range 2 {
		c := must(agent.SelfSign(rotated(found(ca), rotations, 0), time.Now()))
		leaf := must(agentca.Parse(c.Cert))
		if got := strings.Join(leaf.DNSNames, " "); got != "a.corp.internal server.dc1.consul localhost" || agent.Due(c, time.Now()) {
			t.Errorf("after %d rotations: got %s, or a renewal is due", rotations, got)
		}
		cluster := enroll.Cluster{Roots: c.Roots, Chain: c.Chain}
		if got := cluster.Grant("n", "consul", agent.Names.Detected, nil, nil); !slices.Equal(got, agent.Names.Detected[2:]) {
			t.Errorf("after %d rotations: granted %q", rotations, got)
		}
	}
}

func TestLeaderThatGrantsNoNames(t *testing.T) {
	b, agent := found(nil).Bundle, enroll.Agent{CertTTL: time.Hour, Names: enroll.Names{Configured: []string{"web"}}}
	leader := func(_ context.Context, r *credentialrpc.SyncRequest, reply *credentialrpc.SyncResponse) error {
		reply.Bundle, reply.Cert = b, must(enroll.Sign(b, r.CSR, clientNames, r.CertTTL, time.Now()))
		return nil
	}
	if c := must(agent.Sync(t.Context(), enroll.New("n", false), false, leader)); agent.Due(c, time.Now()) {
		t.Error("the agent would renew its certificate at every poll")
	}
}
