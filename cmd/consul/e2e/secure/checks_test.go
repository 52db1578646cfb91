package secure

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages/credentialrpc"
)

// document returns the text of a page after a marker, such as a heading.
func document(t *testing.T, path, marker string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../../..", path))
	agenttest.Check(t, err)
	_, after, found := strings.Cut(string(text), marker)
	if !found {
		t.Fatalf("%s does not contain %q", path, marker)
	}
	return after
}

func firstCodeBlock(text string) string {
	return regexp.MustCompile("(?s)```\\w+\n(.*?)```").FindStringSubmatch(text)[1]
}

func expectText(t *testing.T, what, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%s lacks %q:\n%s", what, part, text)
		}
	}
}

// expectExit waits until the agent fails with an error that contains all parts.
func (m *machine) expectExit(parts ...string) {
	m.c.Helper()
	if m.Wait() == 0 {
		m.c.Errorf("%s exited with status 0", m.Name)
	}
	expectText(m.c.T, "the output of "+m.Name, m.Output(), parts...)
}

// leader waits until the running servers agree on a leader.
func (c *cluster) leader() *machine {
	c.Helper()
	servers := running(c.servers)
	return servers[slices.Index(agents(servers), agenttest.AwaitLeader(agents(servers)...))]
}

func (c *cluster) follower() *machine { return without(running(c.servers), c.leader())[0] }

func without(machines []*machine, m *machine) []*machine {
	return slices.DeleteFunc(slices.Clone(machines), func(other *machine) bool { return other == m })
}

func (c *cluster) credentialStatus() (status credentialrpc.Status) {
	c.Helper()
	agenttest.Retry(c, "read the credentials' status", func() error {
		_, err := running(c.servers)[0].Manager().Raw().Query("/v1/operator/credentials", &status, nil)
		return err
	})
	return status
}

func (m *machine) certificate() tls.Certificate {
	m.c.Helper()
	saved := m.credentials()
	cert, err := tls.X509KeyPair([]byte(saved.Cert), []byte(saved.Key))
	agenttest.Check(m.c, err)
	return cert
}

func trusting(ca string) *tls.Config {
	conf := &tls.Config{RootCAs: x509.NewCertPool()}
	conf.RootCAs.AppendCertsFromPEM([]byte(ca))
	return conf
}

// accepts reports whether a server's RPC port accepts a client certificate.
func (m *machine) accepts(cert tls.Certificate) bool {
	m.c.Helper()
	const rpcTLS = 3
	conn, err := m.Dial(m.c.Context(), "tcp", m.ServerAddr)
	agenttest.Check(m.c, err)
	defer conn.Close()
	_, err = conn.Write([]byte{rpcTLS})
	agenttest.Check(m.c, errors.Join(err, conn.SetDeadline(time.Now().Add(agenttest.Patience))))
	conf := trusting(m.read("secure/ca.pem"))
	conf.ServerName = "server.dc1.consul"
	conf.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil }
	secured := tls.Client(conn, conf)
	agenttest.Check(m.c, secured.Handshake())
	_ = secured.CloseWrite() // fails if the server has already closed the connection; the read reports why
	_, err = io.ReadAll(secured)
	return err == nil
}

// keys are what a rotation invalidates.
type keys struct {
	cert   tls.Certificate // from the CA, and valid for a year
	gossip string
}

// currentKeys returns keys that all servers accept.
func (c *cluster) currentKeys() keys {
	c.Helper()
	m := &machine{c: c, host: c.servers[0].host, dir: c.TempDir()}
	saved := c.servers[0].credentials()
	m.write("consul-agent-ca.pem", saved.Roots[0])
	m.write("consul-agent-ca-key.pem", saved.CAKey)
	m.shell("consul tls cert create -server")
	cert, err := tls.LoadX509KeyPair(filepath.Join(m.dir, "dc1-server-consul-0.pem"), filepath.Join(m.dir, "dc1-server-consul-0-key.pem"))
	agenttest.Check(c, err)
	for _, s := range c.servers {
		if !s.accepts(cert) {
			c.Fatalf("%s rejects a certificate from the current CA", s.Name)
		}
	}
	return keys{cert, saved.GossipKeys[0]}
}

// expectRetired checks that no agent accepts old keys. Its control adds a member to the gossip pool, so call it last.
func (c *cluster) expectRetired(old keys) {
	c.Helper()
	for _, s := range c.servers {
		if s.accepts(old.cert) {
			c.Errorf("%s accepts a certificate from the retired CA", s.Name)
		}
	}
	outdated, control := c.newMachine(), c.newMachine()
	c.args = nil // these two agents are not secure, and the control must not inherit default deny
	outdated.launch("outdated", "-encrypt", old.gossip).AwaitOutput("Consul agent running!")
	control.launch("control", "-encrypt", c.currentKeys().gossip, "-hcl", "acl { enabled = false }").AwaitOutput("Consul agent running!")
	for _, m := range c.all() {
		// An error proves nothing, because the response uses the current key even if the request was accepted.
		_ = outdated.Client().Agent().Join(m.LANAddr, false)
		agenttest.Check(c, control.Client().Agent().Join(m.LANAddr, false))
	}
	for _, m := range c.all() {
		if m.AwaitOutput("EventMemberJoin: control"); strings.Contains(m.Output(), "EventMemberJoin: outdated") {
			c.Errorf("%s has a member with the retired gossip key", m.Name)
		}
	}
}

// write saves a file in the working directory.
func (m *machine) write(name, text string) {
	m.c.Helper()
	agenttest.Check(m.c, os.WriteFile(filepath.Join(m.dir, name), []byte(text), 0o600))
}

// shell runs lines that must succeed, and returns their standard output.
func (m *machine) shell(lines ...string) string {
	m.c.Helper()
	stdout, err := m.run(nil, "sh", "-ec", strings.Join(lines, "\n"))
	agenttest.Check(m.c, err)
	return stdout
}

const joinTokenPrefix = "consul-join-1."

// decodeToken returns a join token's JSON, ID and secret.
func decodeToken(t *testing.T, token string) (text, id, secret string) {
	t.Helper()
	data, err := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(token, joinTokenPrefix))
	var fields struct{ ID, Secret string }
	agenttest.Check(t, errors.Join(err, json.Unmarshal(data, &fields)))
	return string(data), fields.ID, fields.Secret
}
