package supervisor

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/serverrpc/client"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
)

func enrollAgent(nodeID string) enroll.Agent {
	return enroll.Agent{NodeID: nodeID, CertTTL: time.Hour, Dial: DialToEnroll(netip.Addr{})}
}

// initialTokens returns the join tokens of a new cluster with ephemeral client agents.
func initialTokens(t *testing.T) (forServers, forClients *enroll.Token) {
	forServers, forClients, err := enroll.Init("dc1", "consul", time.Hour, time.Now())
	agenttest.Check(t, err)
	return forServers, forClients
}

// foundSecureCluster makes s the first server of a secure cluster, with the servers' token of `credentials init`.
func (s *site) foundSecureCluster(token *enroll.Token) *site {
	agent, c := enrollAgent(s.cfg.Node.ID), enroll.New(s.cfg.Node.Name, true)
	agenttest.Check(s.t, c.FoundWith(token, time.Now()))
	c, err := agent.SelfSign(c, time.Now())
	agenttest.Check(s.t, err)
	s.cfg.Secure, s.cfg.WAN = &Secure{Credentials: c, Agent: agent, ManagementToken: matrixManager}, messages.PoolConfig{}
	s.cfg.ACL.Enabled, s.cfg.ACL.InitialManagement, s.cfg.Settings.Tokens, s.cfg.Settings.TLS.AutoEncrypt.Allow = true, "", nil, false
	return s
}

// newPool returns a client for port 8300. For a secure agent, it presents that agent's latest certificate.
func (s *site) newPool() *client.Pool {
	cfg := client.Config{Logger: zap.NewNop()}
	if s.cfg.Secure != nil {
		cfg.Dial = (&client.Dialer{TLS: func(string) (*tls.Config, error) {
			c, roots := s.credentials.Load(), x509.NewCertPool()
			roots.AppendCertsFromPEM([]byte(strings.Join(c.Roots, "")))
			cert, err := tls.X509KeyPair([]byte(c.Cert), []byte(c.Key))
			return &tls.Config{Certificates: []tls.Certificate{cert}, RootCAs: roots, ServerName: "server.dc1.consul"}, err
		}}).Dial
	}
	return client.NewPool(cfg)
}

func enrollClient(t *testing.T, name, nodeID string, token *enroll.Token) *Secure {
	agent := enrollAgent(nodeID)
	joined, err := agent.Join(t.Context(), enroll.New(name, false), token, patience)
	agenttest.Check(t, err)
	return &Secure{Credentials: joined, Agent: agent}
}

// TestPermissionMatrixOfSecureCluster runs the rows that need a secure cluster, which cannot have a second datacenter.
func TestPermissionMatrixOfSecureCluster(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	forServers, forClients := initialTokens(t)
	c := startMatrixServer(t, newACLSite(t, "site", 1, nil, true).foundSecureCluster(forServers))
	forClients.Servers = []string{c.server.at("serverrpc")}
	c.client = newACLSite(t, "client", 2, c.server, false)
	c.client.cfg.Secure = enrollClient(t, "client", c.client.cfg.Node.ID, forClients)
	c.client.cfg.Settings.Tokens = nil
	c.startAgent(c.client)
	c.pool = c.client.newPool()
	t.Cleanup(c.pool.Close)
	c.addCallers(t)
	c.callers = append(c.callers,
		matrixCaller{name: "an agent's token", token: c.client.cfg.Secure.Credentials.AgentToken},
		matrixCaller{name: "an operator", token: c.newToken(t, `operator = "write" keyring = "write" agent_prefix "" { policy = "write" }`).secret},
	)
	auditor := matrixCaller{name: "acl:read", token: c.newToken(t, `acl = "read"`).secret}
	manager := matrixCaller{name: "acl:write", token: matrixManager}
	c.must(t, c.server, "PUT /v1/catalog/register", `{"Node":"victim-unenrolled","Address":"127.0.0.9"}`)
	c.server.await("the server to enroll", func() bool { return strings.Contains(c.enrollments(t), `"site"`) })
	c.values = map[string]string{
		"init-server-token": joinFields(forServers), "init-client-token": joinFields(forClients), "init-server-id": forServers.ID,
		"client-cert": strconv.Quote(c.client.cfg.Secure.Credentials.Cert),
	}

	victims := 0
	for _, row := range matrixRows(t) {
		for _, place := range c.placesFor(row) {
			if !row.needsSecureCluster() || place.agent == nil {
				continue
			}
			victims++
			c.enrollVictim(t, victims)
			switch row.expect {
			case "audits":
				c.checkSecureDenied(t, row, place, c.callers...)
				c.checkSecurePermitted(t, row, place, auditor)
			case "manages":
				c.checkSecureDenied(t, row, place, append(c.callers, auditor)...)
				c.checkSecurePermitted(t, row, place, manager)
			default:
				c.checkSecureDenied(t, row, place, append(c.callers, auditor, manager)...)
			}
		}
	}
}

// enrollVictim gives the placeholders a new node and join token, because a row's control may have removed the previous ones.
func (c *matrixCluster) enrollVictim(t *testing.T, number int) {
	name, registered := fmt.Sprint("victim-", number), fmt.Sprint("victim-registered-", number)
	token, err := enroll.ParseToken(jsonField(c.must(t, c.server, "PUT /v1/join-tokens", `{"Description":"`+privateMarker+`"}`), "Token"))
	agenttest.Check(t, err)
	enrollClient(t, name, fmt.Sprintf("7a7a7a7a-0000-4000-8000-%012d", number), token)
	c.must(t, c.server, "PUT /v1/catalog/register", `{"Node":"`+registered+`","Address":"127.0.0.9"}`)
	maps.Copy(c.values, map[string]string{
		"victim-enrolled": name, "victim-registered": registered, "victim-join-token": token.ID, "join-secret": token.Secret,
		"new-node": fmt.Sprintf(`"NodeID":"7b7b7b7b-0000-4000-8000-%012d","Secret":%q,"Now":%q,"CanReturn":true`,
			number, rand.Text(), time.Now().Format(time.RFC3339)),
	})
}

// joinFields returns the fields of a Credentials.Sync request that present a token.
func joinFields(t *enroll.Token) string {
	return fmt.Sprintf(`"JoinTokenID":%q,"JoinSecret":%q`, t.ID, t.Secret)
}

// operatorChanges matches the parts of the status that only a request changes: the enrolled and the skipped nodes.
var operatorChanges = regexp.MustCompile(`"Node":"[^"]+","Server":\w+,("Ephemeral":true,)?"Enrolled":"[^"]+"|"Skip":[^\]]+`)

func (c *matrixCluster) enrollments(t *testing.T) string {
	status := c.must(t, c.server, "GET /v1/operator/credentials", "")
	return c.must(t, c.server, "GET /v1/join-tokens", "") + fmt.Sprint(operatorChanges.FindAllString(status, -1))
}

// enrollmentRejected matches the final rejection of a request, and the errors after which an agent keeps waiting for its name.
var enrollmentRejected = regexp.MustCompile(credentialrpc.ErrRejected.Error() + `|the node name \S+ is (in use|still in the catalog)`)

func (c *matrixCluster) checkSecureDenied(t *testing.T, row matrixRow, place matrixPlace, untrusted ...matrixCaller) {
	before := c.enrollments(t)
	for _, caller := range untrusted {
		got := c.send(t, row, place, caller)
		rejected := (row.entry == "RPC Credentials.Sync" || row.expect == "rejects") && enrollmentRejected.MatchString(got.text)
		if !got.denied && !rejected || revealed(row, caller, got) != "" {
			t.Errorf("%s at %s with %s is not denied: %.200q", row, place.name, caller.name, got.text)
		}
	}
	if after := c.enrollments(t); after != before {
		t.Errorf("%s lets an untrusted caller change\n%s to\n%s", row, before, after)
	}
}

func (c *matrixCluster) checkSecurePermitted(t *testing.T, row matrixRow, place matrixPlace, permitted matrixCaller) {
	before := c.enrollments(t)
	got := c.send(t, row, place, permitted)
	if got.failed || row.expect == "audits" && revealed(row, permitted, got) == "" || row.expect == "manages" && c.enrollments(t) == before {
		t.Errorf("%s at %s does not work with %s: %.200q", row, place.name, permitted.name, got.text)
	}
}
