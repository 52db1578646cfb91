package enroll

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/secret"
)

// A certificate is renewed at a random point in this part of its lifetime.
const renewFrom, renewUntil = 0.4, 0.6

// Call sends a request to the leader, through any server.
type Call func(context.Context, *credentialrpc.SyncRequest, *credentialrpc.SyncResponse) error

// Agent obtains an agent's credentials. Its methods return new credentials, and do not modify or save their argument.
type Agent struct {
	NodeID    string
	Address   string // the advertise address
	Names     Names
	IPs       []net.IP // more addresses for a server's certificate; optional
	CertTTL   time.Duration
	TokenFile string      // holds the join token; optional
	ACLToken  secret.Text // acl.tokens.agent, for a node that is already in the catalog; optional

	// Seeds returns the hosts that retry_join names, and ServerPort is the port to try on them. Optional.
	Seeds      func(context.Context) ([]string, error)
	ServerPort int

	// Dial returns a Call that opens a connection without a client certificate.
	Dial func(address string, conf *tls.Config) Call
}

// names returns the names that the agent wants in its certificate.
func (a *Agent) names(c *Credentials) Names {
	names := a.Names
	if c.Server {
		for _, ip := range a.IPs {
			names.Detected = append(slices.Clip(names.Detected), ip.String())
		}
	}
	return names
}

// Due reports whether the agent needs a new certificate.
func (a *Agent) Due(c *Credentials, now time.Time) bool {
	leaf := c.Leaf(now)
	return !now.Before(c.RenewAt) || c.RenewAt.Sub(now) > a.CertTTL || leaf == nil || c.Server && agentca.NodeID(leaf) != a.NodeID ||
		a.names(c).outdated(leaf, c.Names)
}

// SelfSign gives a server a new key and certificate.
func (a *Agent) SelfSign(c *Credentials, now time.Time) (*Credentials, error) {
	key, csr, err := connectca.RequestForClient(c.Datacenter, c.Node, nil, nil)
	if err != nil {
		return nil, err
	}
	dns, ips := SplitNames(permitted(slices.Concat(c.Roots, c.Chain), a.names(c).all()))
	cert, err := Sign(c.Bundle, csr, agentca.Template{
		Role: agentca.Server, Datacenter: c.Datacenter, Domain: c.Domain, Identity: Identity(c.Node, c.Secret), NodeID: a.NodeID,
		DNSNames: dns, IPAddresses: ips,
	}, a.CertTTL, now)
	if err != nil {
		return nil, fmt.Errorf("sign this server's certificate: %w", err)
	}
	return a.withCert(*c, cert, key, now)
}

// withCert adds a new certificate. It fails if the signer's clock made it unusable, so that the agent keeps its current one.
func (a *Agent) withCert(c Credentials, cert, key string, now time.Time) (*Credentials, error) {
	c.Cert, c.Key = cert, key
	leaf := c.Leaf(now)
	if leaf == nil {
		return nil, errors.New("the new certificate from the leader is not valid by this machine's clock; " + clockRemedy)
	}
	lifetime := min(a.CertTTL, leaf.NotAfter.Sub(now))
	c.RenewAt = now.Round(0).Add(time.Duration((renewFrom + rand.Float64()*(renewUntil-renewFrom)) * float64(lifetime)))
	return &c, nil
}

// Sync fetches the current credentials, with a new certificate if one is due. applied confirms that c is in use and saved.
func (a *Agent) Sync(ctx context.Context, c *Credentials, applied bool, call Call) (next *Credentials, err error) {
	now, key := time.Now(), ""
	r := &credentialrpc.SyncRequest{
		Node: c.Node, NodeID: a.NodeID, Address: a.Address, Server: c.Server, Secret: secret.Text(c.Secret), Now: now, CertTTL: a.CertTTL,
		Names: a.names(c).request(c.Server), CanReturn: true, BundleDigest: BundleDigest(c.Bundle),
	}
	if applied && c.Leaf(now) != nil {
		r.Applied = c.Version
	}
	if !c.Server && a.Due(c, now) {
		if key, r.CSR, err = connectca.RequestForClient(c.Datacenter, c.Node, nil, nil); err != nil {
			return nil, err
		}
	}
	var reply credentialrpc.SyncResponse
	if err := call(ctx, r, &reply); err != nil {
		return nil, err
	}
	next, now = new(*c), time.Now() // the call may have taken long
	next.Removed, next.Lapsed, next.Founding = reply.Removed, reply.Lapsed, nil
	if next.Removed {
		return next, nil
	}
	if !reply.Unchanged {
		next.Bundle = reply.Bundle
	}
	switch {
	case len(next.Roots) == 0 || key != "" && reply.Cert == "":
		return nil, errors.New("the leader's response is incomplete")
	case key != "":
		next, err = a.withCert(*next, reply.Cert, key, now)
	case c.Server && a.Due(next, now):
		next, err = a.SelfSign(next, now)
	}
	if err != nil {
		return nil, err
	}
	return next, next.check()
}

// BundleDigest returns a hash of the whole bundle. Its Version covers neither the tokens nor the servers.
func BundleDigest(b credentialrpc.Bundle) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(toJSON(&b))))
}

// Join enrolls the agent with a join token. The token also leads an enrolled agent to servers that it cannot find or verify. It tries
// each of the token's servers and of the seeds once; see IsFinal.
func (a *Agent) Join(ctx context.Context, c *Credentials, t *Token, timeout time.Duration) (*Credentials, error) {
	if c.Server && c.Joined() && t.Cluster != c.Cluster { // its Raft log would mix with the other cluster's
		return nil, credentialrpc.Rejectf("the join token is for a different cluster; a server can join that only with an empty data directory")
	}
	c = new(*c)
	if !c.Joined() {
		c.Datacenter, c.Domain = t.Datacenter, t.Domain
	}
	c.SeenToken = t.ID
	call := a.withSeeds(t.Servers, pinned(t.Pin, agentca.ServerName(c.Datacenter, c.Domain)), timeout)
	return a.Sync(ctx, c, false, func(ctx context.Context, r *credentialrpc.SyncRequest, reply *credentialrpc.SyncResponse) error {
		t.Present(c, r)
		r.Token = a.ACLToken.Reveal()
		return call(ctx, r, reply)
	})
}

// Present adds the token to a request, so that the leader enrolls the agent if it does not know it.
func (t *Token) Present(c *Credentials, r *credentialrpc.SyncRequest) {
	r.JoinTokenID, r.JoinSecret = t.ID, secret.Text(t.Secret)
	if !c.Server {
		r.Cert = c.Cert
	}
	if c.Ephemeral() {
		r.Cluster = c.Cluster
	}
}
