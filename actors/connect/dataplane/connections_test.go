package dataplane_test

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// mirror starts an echo service and returns its port.
func mirror(t *testing.T) int {
	return tcpService(t, func(c net.Conn) { _, _ = io.Copy(c, c) })
}

// tcpService starts a service that passes each connection to serve and then closes it. It returns the port.
func tcpService(t *testing.T, serve func(net.Conn)) int {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	go func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			go func() {
				defer c.Close()
				serve(c)
			}()
		}
	}()
	return ln.Addr().(*net.TCPAddr).Port
}

// say sends a line to a mirror and returns the response.
func say(c net.Conn) string {
	_ = c.SetDeadline(time.Now().Add(20 * time.Second))
	fmt.Fprintln(c, "hello")
	line, err := bufio.NewReader(c).ReadString('\n')
	if err != nil {
		return "closed"
	}
	return strings.TrimSpace(line)
}

// reach connects to the mirror behind a port, retrying until that works.
func reach(t *testing.T, port int) (c net.Conn) {
	t.Helper()
	until(t, "hello", func() string {
		var err error
		if c, err = net.Dial("tcp", fmt.Sprint("127.0.0.1:", port)); err != nil {
			return err.Error()
		}
		opened := c
		t.Cleanup(func() { opened.Close() })
		return say(c)
	})
	return c
}

// TestLargeTransfer sends a lot of data in both directions and half-closes the connection. The access log must count the bytes.
func TestLargeTransfer(t *testing.T) {
	free, logFile := ports(t, 3), filepath.Join(t.TempDir(), "access.log")
	m := newMesh(t)
	m.add("db", "tcp", free[0], mirror(t))
	m.proxies["db"].Service.Proxy.AccessLogs = wire.AccessLogsConfig{
		Enabled: true, Type: "file", Path: logFile, TextFormat: "%BYTES_RECEIVED% %BYTES_SENT% %UPSTREAM_CLUSTER% %RESPONSE_FLAGS% %REQ(:PATH)% %DOWNSTREAM_PEER_URI_SAN%",
	}
	m.add("web", "tcp", free[1], 1, to(m.domain, "db", "tcp", free[2], free[0]))
	m.run()
	c, sent := reach(t, free[2]), make([]byte, 5_000_000)
	_, _ = rand.Read(sent)
	go func() {
		_, _ = c.Write(sent)
		_ = c.(*net.TCPConn).CloseWrite()
	}()
	if got, err := io.ReadAll(c); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d of %d bytes come back, or others: %v", len(got), len(sent), err)
	}
	until(t, "5000006 5000006 local_app - - spiffe://"+m.domain+"/ns/default/dc/dc1/svc/web\n", func() string {
		text, _ := os.ReadFile(logFile)
		return string(text)
	})
}

// TestNewIntention checks that an intention closes only the connections that it denies.
func TestNewIntention(t *testing.T) {
	free := ports(t, 3)
	m := newMesh(t)
	m.add("db", "tcp", free[0], mirror(t))
	m.add("web", "tcp", 0, 1, to(m.domain, "db", "tcp", free[1], free[0]))
	m.add("other", "tcp", 0, 1, to(m.domain, "db", "tcp", free[2], free[0]))
	m.run()
	web, other := reach(t, free[1]), reach(t, free[2])
	m.change("db", func(snap *proxy.Snapshot) {
		snap.Inbound[0].Intentions = &proxy.Intentions{List: []*wire.Intention{{SourceName: "web", DestinationName: "db", Action: "deny"}}}
	})
	until(t, "closed", func() string { return say(web) })
	if got := say(other); got != "hello" {
		t.Errorf("the connection of another service is %s", got)
	}
}

// TestDrain checks that a connection stays open for the drain time after its proxy is deregistered.
func TestDrain(t *testing.T) {
	free := ports(t, 2)
	m := newMesh(t)
	m.drain = time.Hour
	m.add("db", "tcp", free[0], mirror(t))
	m.add("web", "tcp", 0, 1, to(m.domain, "db", "tcp", free[1], free[0]))
	m.run()
	c := reach(t, free[1])
	defer c.Close()
	m.runOnly("web")
	until(t, "refused", func() string {
		late, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", free[0]))
		if err != nil {
			return "refused"
		}
		late.Close()
		return "accepted"
	})
	if got := say(c); got != "hello" {
		t.Errorf("an open connection is %s", got)
	}
}

// foreign returns another mesh.
func foreign(t *testing.T, clusterID string) *meshKit {
	m, config := newMesh(t), &wire.CAConfiguration{ClusterID: clusterID, Provider: "consul", Config: map[string]any{}}
	var err error
	if m.root, m.secret, err = connectca.New(config, time.Now().Add(-24*time.Hour)); err != nil {
		t.Fatal(err)
	}
	m.domain = config.TrustDomain()
	return m
}

func (m *meshKit) asPeer(name string) *proxy.Peer {
	return &proxy.Peer{Name: name, TrustDomain: m.domain, Roots: []string{m.root.RootCert}}
}

// TestCertificates connects with certificates from this mesh, from a cluster peer, and with some that must be rejected.
func TestCertificates(t *testing.T) {
	m, east, west := foreign(t, "00000000-0000-0000-0000-00000000000a"), foreign(t, "00000000-0000-0000-0000-00000000000e"), foreign(t, "00000000-0000-0000-0000-00000000000f")
	free := ports(t, 2)
	m.add("db", "tcp", free[0], mirror(t))
	m.add("web", "tcp", 0, 1, to(m.domain, "db", "tcp", free[1], free[0]))
	m.proxies["db"].Inbound[0].Peers = []*proxy.Peer{east.asPeer("east")}
	m.proxies["db"].Inbound[0].Intentions.List = []*wire.Intention{{SourcePeer: "east", SourceName: "banned", DestinationName: "db", Action: "deny"}}
	m.run()
	reach(t, free[1])
	for name, tt := range map[string]struct {
		signer, domain *meshKit
		service        string
		age            time.Duration
		want           string
	}{
		"of this mesh":              {m, m, "banned", 0, "hello"},
		"expired":                   {m, m, "web", 2 * time.Hour, "closed"},
		"of a peer":                 {east, east, "web", 0, "hello"},
		"of a peer, and denied":     {east, east, "banned", 0, "closed"},
		"of another trust domain":   {west, west, "web", 0, "closed"},
		"ours, signed by a peer":    {east, m, "web", 0, "closed"},
		"a peer's, signed by us":    {m, east, "web", 0, "closed"},
		"ours, signed by strangers": {west, m, "web", 0, "closed"},
	} {
		key, csr, err := connectca.Request(tt.domain.domain, "dc1", tt.service)
		if err != nil {
			t.Fatal(err)
		}
		leaf, err := connectca.Sign(csr, tt.signer.secret, tt.domain.domain, "dc1", time.Now().Add(-tt.age), time.Hour)
		if err != nil {
			t.Fatal(name, err)
		}
		leaf.PrivateKeyPEM = secret.Text(key)
		if got := say(m.dialWith(leaf, free[0])); got != tt.want {
			t.Errorf("a certificate %s: %s, want %s", name, got, tt.want)
		}
	}
}

// TestUpstreamOfPeer connects to a service that a cluster peer has exported.
func TestUpstreamOfPeer(t *testing.T) {
	m, east := newMesh(t), foreign(t, "00000000-0000-0000-0000-00000000000e")
	free := ports(t, 2)
	east.add("db", "tcp", free[0], mirror(t))
	east.proxies["db"].Inbound[0].Peers = []*proxy.Peer{m.asPeer("west")}
	east.run()
	up := to(m.domain, "db", "tcp", free[1], free[0])
	up.Chain, up.Targets = nil, map[string]*proxy.Target{"": {Instances: up.Targets["t"].Instances, Peer: east.asPeer("east")}}
	up.Targets[""].Instances.Nodes[0].Service.Connect.PeerMeta = &wire.PeeringServiceMeta{
		SNI: []string{"db.default.default.west.external." + east.domain}, SpiffeID: []string{"spiffe://" + east.domain + "/ns/default/dc/dc1/svc/db"}, Protocol: "tcp",
	}
	m.add("web", "tcp", 0, 1, up)
	m.run()
	reach(t, free[1])
	m.awaitPairs("web", "to db east")
	east.awaitPairs("db", "from web west")
}
