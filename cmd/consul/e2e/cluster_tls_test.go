package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// tlsCluster is a cluster with verify_incoming, verify_outgoing and verify_server_hostname.
type tlsCluster struct {
	*cluster
	dir    string
	caFile string // the certificate authority that all agents trust
	certs  map[*agenttest.Agent]catest.Files
	https  string // the URL of the client agent's HTTPS listener
	socket string // the URL of the client agent's unix socket
}

// TestClusterTLS tests three servers and a client agent with TLS: invalid connections are
// refused, and the certificates are replaced by those of another authority without a failed
// write.
func TestClusterTLS(t *testing.T) {
	t.Parallel()
	ours, theirs, next := catest.New(t, "ours"), catest.New(t, "theirs"), catest.New(t, "next")
	c := newTLSCluster(t, 101, ours)
	c.forms()
	c.answersTheCommandLine(ours)
	c.refusesConnections(ours, theirs)
	c.refusesFalseServers(ours)
	c.keepsValidCertificate(ours)
	c.rotates(ours, next)
}

// TestServersWithoutClientAuth uses certificates that are only for TLS servers. They form a cluster unless verify_incoming is set.
func TestServersWithoutClientAuth(t *testing.T) {
	t.Parallel()
	ca := catest.New(t, "ours")
	f := ca.WithUsages(ca.Server(), x509.ExtKeyUsageServerAuth)
	config := func(verifyIncoming bool) string {
		return fmt.Sprintf(`tls { defaults { ca_file = %q, cert_file = %q, key_file = %q, verify_outgoing = true }
			internal_rpc { verify_server_hostname = true, verify_incoming = %t } }`, ca.File, f.Cert, f.Key, verifyIncoming)
	}
	c := agenttest.StartCluster(t, agenttest.Spec{Servers: 2, Options: agenttest.Options{Args: []string{"-hcl", config(false)}}, ServerArgs: steadyLeader})
	agenttest.AwaitVoters(c.Servers...)

	const missing = "lacks the extended key usage clientAuth"
	alone := agenttest.StartServer(t, agenttest.Options{Name: "alone", Args: []string{"-hcl", config(true)}})
	alone.AwaitOutput(missing)
	file := filepath.Join(t.TempDir(), "server.hcl")
	check(t, os.WriteFile(file, []byte(config(true)+"\nserver = true\nbootstrap_expect = 3\nbind_addr = \"127.0.0.1\"\ndata_dir = \"unused\""), 0o600))
	if _, errs, _ := alone.Consul("validate", file); !regexp.MustCompile("would not start.*" + missing).MatchString(errs) {
		t.Errorf("validate prints %s", errs)
	}
	expecting := agenttest.Launch(t, agenttest.Options{Name: "expecting", Args: []string{"-config-file", file}})
	if status := expecting.Wait(); status != 1 || !strings.Contains(expecting.Output(), missing) {
		t.Errorf("exit status %d: %s", status, expecting.Output())
	}
}

func newTLSCluster(t *testing.T, first int, ca *catest.CA) *tlsCluster {
	t.Helper()
	dir, err := os.MkdirTemp("", "tls") //nolint:usetesting // short, for the socket
	check(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	c := &tlsCluster{cluster: &cluster{t: t}, dir: dir, caFile: filepath.Join(dir, "ca.pem"), certs: map[*agenttest.Agent]catest.Files{}}
	catest.Copy(t, c.caFile, ca.File)
	addr, files := loopback(first+3), []catest.Files{ca.Server(), ca.Server(), ca.Server(), ca.Client()}
	port := agenttest.FreePortOn(t, addr)
	c.https, c.socket = fmt.Sprintf("https://%s:%d", addr, port), "unix://"+filepath.Join(dir, "http")
	more := map[string]map[string]any{"client": {
		"ports": map[string]any{"https": port}, "unix_sockets": map[string]any{"mode": "0600"},
		"addresses": map[string]any{"http": addr + " " + c.socket},
	}}
	c.cluster = startCluster(t, agenttest.Spec{
		Servers: 3, Clients: 1, Options: agenttest.Options{Addr: loopback(first)}, ServerArgs: steadyLeader,
		Customize: func(i int, o *agenttest.Options) {
			o.Args = append(o.Args, "-config-file", c.config(o.Name, files[i], true, more[o.Name]))
		},
	})
	for i, a := range c.Agents() {
		c.certs[a] = files[i]
	}
	return c
}

// config writes the configuration file of an agent. strict is verify_server_hostname.
func (c *tlsCluster) config(name string, f catest.Files, strict bool, more map[string]any) string {
	all := map[string]any{"tls": map[string]any{
		"defaults": map[string]any{
			"ca_file": c.caFile, "cert_file": f.Cert, "key_file": f.Key,
			"verify_incoming": true, "verify_outgoing": true,
		},
		"internal_rpc": map[string]any{"verify_server_hostname": strict},
	}}
	for key, value := range more {
		all[key] = value
	}
	text, err := json.Marshal(all)
	check(c.t, err)
	path := filepath.Join(c.dir, name+".json")
	check(c.t, os.WriteFile(path, text, 0o600))
	return path
}

// answersTheCommandLine runs a command over HTTPS and over a unix socket.
func (c *tlsCluster) answersTheCommandLine(ca *catest.CA) {
	t := c.t
	f := ca.Client()
	listPeers := []string{"operator", "raft", "list-peers", "-http-addr"}
	for _, args := range [][]string{
		append(slices.Clone(listPeers), c.https, "-ca-file", c.caFile, "-client-cert", f.Cert, "-client-key", f.Key, "-tls-server-name", "localhost"),
		append(slices.Clone(listPeers), c.socket),
	} {
		if out, errs, status := c.client.Consul(args...); status != 0 || !strings.Contains(out, "s3 ") {
			t.Errorf("consul %q: exit status %d, %s%s", args, status, out, errs)
		}
	}
	if _, errs, status := c.client.Consul(append(slices.Clone(listPeers), c.https, "-ca-file", c.caFile)...); status == 0 {
		t.Errorf("the command succeeds without a client certificate: %s", errs)
	}
}

// refusesConnections opens invalid connections to the leader's port 8300: two for each case, from
// an address of its own. The leader must close them, and log each address once.
func (c *tlsCluster) refusesConnections(ours, theirs *catest.CA) {
	t := c.t
	leader := c.Leader()
	const handshakeFailed = "closed a connection: the TLS handshake failed"
	for i, tt := range []struct {
		name  string
		conf  *tls.Config // nil: without TLS
		first string      // the first bytes to send
		log   string
	}{
		{"plain_rpc", nil, "\x00", "closed a connection without TLS: verify_incoming is set"},
		{"plain_raft", nil, "\x01", "closed a connection without TLS: verify_incoming is set"},
		{"garbage", nil, "\x03GET / HTTP/1.1\r\n\r\n", handshakeFailed},
		{"no_certificate", ours.Config(catest.Files{}), "\x01", handshakeFailed},
		{"other_authority", ours.Config(theirs.Server()), "\x01", handshakeFailed},
		{"expired", ours.Config(ours.Expired()), "\x01", handshakeFailed},
		{"raft_for_a_client", ours.Config(ours.Client()), "\x01", "closed a raft connection: the client is not a server"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			from := fmt.Sprintf("127.0.11.%d", i+1)
			for range 2 {
				intrude(t, from, leader.ServerAddr, tt.conf, tt.first)
			}
			line := regexp.QuoteMeta(tt.log) + `.*from=` + regexp.QuoteMeta(from) + `:\d+`
			leader.AwaitOutput(line)
			c.writeSome(c.client)
			if n := len(regexp.MustCompile(line).FindAllString(leader.Output(), -1)); n != 1 {
				t.Errorf("it is logged %d times, want once", n)
			}
		})
	}
	if still := c.Leader(); still != leader {
		t.Errorf("the leader has changed from %s to %s", leader.Name, still.Name)
	}
}

// intrude opens a connection and sends the first bytes. The test fails unless the server closes
// the connection.
func intrude(t *testing.T, from, to string, conf *tls.Config, first string) {
	t.Helper()
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}, Timeout: agenttest.Patience}
	nc, err := d.Dial("tcp", to)
	check(t, err)
	defer nc.Close()
	check(t, nc.SetDeadline(time.Now().Add(agenttest.Patience)))
	if conf != nil {
		_, err := nc.Write([]byte{3})
		check(t, err)
		secure := tls.Client(nc, conf)
		if secure.Handshake() != nil {
			return
		}
		nc = secure
	}
	if _, err := nc.Write([]byte(first)); err != nil {
		return
	}
	var timeout net.Error
	if _, err := nc.Read(make([]byte, 1)); err == nil || errors.As(err, &timeout) && timeout.Timeout() {
		t.Errorf("the server has not closed the connection: %v", err)
	}
}

// refusesFalseServers starts a server with the certificate of a client. With
// verify_server_hostname, it must not start. Without it, the cluster must not add the server to
// the peer set or replicate the log to it.
func (c *tlsCluster) refusesFalseServers(ca *catest.CA) {
	t := c.t
	f := ca.Client()
	addr := loopback(105)
	args := append([]string{"-server"}, c.Join()...)
	honest := agenttest.Launch(t, agenttest.Options{Name: "s4", Addr: addr, Args: append(args, "-config-file", c.config("honest", f, true, nil))})
	if status := honest.Wait(); status != 1 || !strings.Contains(honest.Output(), "is not for server.dc1.consul but for client.dc1.consul") {
		t.Errorf("exit status %d: %s", status, honest.Output())
	}
	intruder := agenttest.Start(t, agenttest.Options{Name: "s5", Addr: addr, Args: append(args, "-config-file", c.config("intruder", f, false, nil))})
	c.awaitMember(intruder.Name, agenttest.Alive, c.Servers...)
	c.Leader().AwaitOutput(`s5.* is not added yet: .*certificate`)
	c.writeSome(c.client)
	self, err := intruder.Client().Agent().Self()
	check(t, err)
	if raft := self["Stats"]["raft"].(map[string]any); raft["last_log_index"] != "0" {
		t.Errorf("it has received the log up to index %v", raft["last_log_index"])
	}
	agenttest.AwaitVoters(c.Servers...)
	intruder.Kill()
	c.writeSome(c.client)
}

// keepsValidCertificate reloads with an expired certificate. The agent must keep the old one, and
// log that in one line.
func (c *tlsCluster) keepsValidCertificate(ca *catest.CA) {
	t := c.t
	s := c.Servers[0]
	f := c.certs[s]
	kept := catest.Files{Cert: filepath.Join(c.dir, "kept.pem"), Key: filepath.Join(c.dir, "kept-key.pem")}
	kept.Replace(t, f)
	f.Replace(t, ca.Expired())
	if _, errs, status := s.Consul("reload"); status != 1 || !strings.Contains(errs, f.Cert) || !strings.Contains(errs, "expired on") {
		t.Errorf("exit status %d: %s", status, errs)
	}
	s.AwaitOutput(`\[ERR\] agent: cannot reload the configuration; keeping the current one error=.*expired on`)
	if n := strings.Count(s.Output(), "expired on"); n != 1 {
		t.Errorf("it is logged %d times, want once", n)
	}
	c.writeSome(s)
	f.Replace(t, kept)
	c.reload(s)
}

// rotates replaces the certificate authority in three reloads: all agents trust both, then get
// new certificates, then trust only the new one. No agent is restarted, and no write through the
// client agent may fail.
func (c *tlsCluster) rotates(old, next *catest.CA) {
	t := c.t
	agents := c.Agents()
	end := c.write(c.client)
	catest.Copy(t, c.caFile, old.File, next.File)
	c.reload(agents...)
	for _, a := range agents {
		f := next.Server()
		if a == c.client {
			f = next.Client()
		}
		c.certs[a].Replace(t, f)
		c.reload(a)
	}
	catest.Copy(t, c.caFile, next.File)
	c.reload(agents...)
	for _, s := range c.Servers {
		c.writeSome(s)
	}
	c.report("writes while the authority changes", end(), true)
	c.verify(c.Servers...)

	for i, s := range c.Servers {
		intrude(t, fmt.Sprintf("127.0.12.%d", i+1), s.ServerAddr, next.Config(old.Server()), "\x01")
		s.AwaitOutput(fmt.Sprintf(`the TLS handshake failed .*unknown authority.* from=127\.0\.12\.%d:`, i+1))
	}
	again := c.Others(c.Leader())[0] // after the restart, all its connections are new
	again.Restart()
	c.Leader()
	c.writeSome(again)
	c.verify(again)
}

// reload reloads agents: in turn with the command, over HTTP, and with SIGHUP.
func (c *tlsCluster) reload(agents ...*agenttest.Agent) {
	c.t.Helper()
	for i, a := range agents {
		switch i % 3 {
		case 0:
			if _, errs, status := a.Consul("reload"); status != 0 {
				c.t.Errorf("%s: consul reload: %s", a.Name, errs)
			}
		case 1:
			check(c.t, a.Client().Agent().Reload())
		default:
			before := strings.Count(a.Output(), "reloaded the configuration")
			a.Signal(syscall.SIGHUP)
			a.Await("reload", func() bool { return strings.Count(a.Output(), "reloaded the configuration") > before })
		}
	}
}
