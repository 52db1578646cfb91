package enroll

import (
	"time"

	"github.com/hashicorp/go-uuid"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/messages/credentialrpc"
)

// Initial holds the secrets with which a new cluster starts. They are created before its servers, which all get the same copy.
type Initial struct {
	CACert          string
	CAKey           string `secret:"text"`
	GossipKey       string `secret:"text"`
	ManagementToken string `secret:"text"`
	JoinTokens      []*StoredToken
}

// Init returns the first join tokens of a new cluster. The servers' token includes Initial. A positive failedTTL makes the client agents
// ephemeral.
func Init(datacenter, domain string, failedTTL time.Duration, now time.Time) (server, client *Token, err error) {
	expires := now.Add(caLifetime)
	ca, err := newCA(expires)
	if err != nil {
		return nil, nil, err
	}
	cert, err := agentca.Parse(string(ca.Cert))
	if err != nil {
		return nil, nil, err
	}
	management, err := uuid.GenerateUUID()
	if err != nil {
		return nil, nil, err
	}
	const description = "from consul credentials init"
	common := Token{Pin: agentca.Pin(cert), Datacenter: datacenter, Domain: domain}
	server, forServers := NewToken(common, credentialrpc.JoinToken{Server: true, Description: description, Created: now, Expires: expires})
	client, forClients := NewToken(common, credentialrpc.JoinToken{FailedTTL: failedTTL, Description: description, Created: now, Expires: expires})
	server.Initial = &Initial{
		CACert: string(ca.Cert), CAKey: string(ca.Key), GossipKey: newGossipKey(), ManagementToken: management,
		JoinTokens: []*StoredToken{forServers, forClients},
	}
	return server, client, nil
}

// FoundWith is Found for a server whose token includes Initial.
func (c *Credentials) FoundWith(t *Token, now time.Time) error {
	c.Datacenter, c.Domain, c.Founding, c.SeenToken = t.Datacenter, t.Domain, t, t.ID
	return c.Found(&agentca.Pair{Cert: []byte(t.Initial.CACert), Key: []byte(t.Initial.CAKey)}, []string{t.Initial.GossipKey}, now)
}
