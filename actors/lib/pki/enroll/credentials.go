package enroll

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/messages/credentialrpc"
)

// The files of a secure agent, relative to its data directory.
const (
	CredentialsFile = "secure/credentials.json"
	CAFile          = "secure/ca.pem" // a copy of the trusted CAs, for HTTPS and gRPC clients
)

const format = 1

// Credentials are everything that an agent needs to be part of a secure cluster. A published value is never modified.
type Credentials struct {
	Format                   int
	Node, Datacenter, Domain string
	Server                   bool
	Secret                   string `secret:"text"` // the node secret

	credentialrpc.Bundle
	Cert    string // with its chain
	Key     string `secret:"text"`
	RenewAt time.Time

	Founding *Token `json:",omitempty"` // the token whose Initial secrets this server uses, until it has enrolled

	Adopted bool   `json:",omitempty"` // see Cluster
	Removed bool   `json:",omitempty"`
	Lapsed  string `json:",omitempty"` // see credentialrpc.SyncResponse
	// SeenToken is the ID of the join token that was in its file at the last contact with the leader. That token is not used again,
	// because it may pin a retired CA.
	SeenToken string `json:",omitempty"`
}

// New returns the credentials of an agent that has not joined. Save them before the first attempt.
func New(node string, server bool) *Credentials {
	return &Credentials{Format: format, Node: node, Server: server, Secret: rand.Text()}
}

// Joined reports whether the credentials are complete, although the certificate may have expired.
func (c *Credentials) Joined() bool { return c.Cert != "" }

// Ephemeral reports whether the agent's enrollment ends when it leaves or fails.
func (c *Credentials) Ephemeral() bool { return c.FailedTTL > 0 }

// KnowsCA reports whether a join token pins one of the agent's current or recent CAs.
func (c *Credentials) KnowsCA(t *Token) bool {
	return chainIndex(c.Roots, t.Pin) >= 0 || chainIndex(c.Chain, t.Pin) >= 0
}

// Found gives a first server the keys of a new cluster; Agent.SelfSign then completes its credentials. It generates the CA and the gossip
// key unless they are given. Further certificates in the CA's file are trusted until the first rotation.
func (c *Credentials) Found(ca *agentca.Pair, gossipKeys []string, now time.Time) (err error) {
	if ca == nil {
		if ca, err = newCA(now.Add(caLifetime)); err != nil {
			return err
		}
	}
	if _, err := agentca.Read(ca); err != nil {
		return err
	}
	roots, err := agentca.ParseAll(ca.Cert)
	if err != nil {
		return err
	}
	if len(gossipKeys) == 0 {
		gossipKeys = []string{newGossipKey()}
	}
	c.Bundle = credentialrpc.Bundle{CAKey: string(ca.Key), GossipKeys: gossipKeys}
	for _, root := range roots {
		c.Roots = append(c.Roots, agentca.Encode(root.Raw))
	}
	c.Chain = c.Roots[:1]
	return nil
}

// Leaf returns the certificate if it is valid and the signing CA issued it, or else nil. The caller must not modify it.
func (c *Credentials) Leaf(now time.Time) *x509.Certificate {
	leaf := c.issuedLeaf()
	if leaf == nil || now.Before(leaf.NotBefore) || now.After(leaf.NotAfter) {
		return nil
	}
	return leaf
}

// lastVerified caches one signature check, because each poll needs the certificate several times.
var lastVerified atomic.Pointer[verifiedLeaf]

type verifiedLeaf struct {
	cert, root string
	leaf       *x509.Certificate
}

func (c *Credentials) issuedLeaf() *x509.Certificate {
	if v := lastVerified.Load(); v != nil && v.cert == c.Cert && v.root == c.Roots[0] {
		return v.leaf
	}
	leaf, err := agentca.Parse(c.Cert)
	if err != nil {
		return nil
	}
	if ca, err := agentca.Parse(c.Roots[0]); err != nil || leaf.CheckSignatureFrom(ca) != nil {
		return nil
	}
	lastVerified.Store(&verifiedLeaf{c.Cert, c.Roots[0], leaf})
	return leaf
}

// check returns an error if an agent could not run with the credentials.
func (c *Credentials) check() error {
	switch {
	case c.Format != format:
		return fmt.Errorf("they have format %d, and this version reads format %d", c.Format, format)
	case c.Node == "" || len(c.Secret) < minSecret:
		return errors.New("the node name or secret is missing")
	case !c.Joined():
		return nil
	case len(c.Roots) == 0 || len(c.GossipKeys) == 0:
		return errors.New("the CA or the gossip key is missing")
	}
	_, err := tls.X509KeyPair([]byte(c.Cert), []byte(c.Key))
	return err
}

// Load reads the credentials in a data directory. It returns nil if there are none.
func Load(dataDir string) (*Credentials, error) {
	path := filepath.Join(dataDir, CredentialsFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read this agent's credentials: %w; run the agent as the owner of its data directory", err)
	}
	c := new(Credentials)
	if err = json.Unmarshal(text, c); err == nil {
		err = c.check()
	}
	if err != nil {
		return nil, fmt.Errorf("cannot use the credentials in %s: %w; restore the file, or remove this node with `consul credentials remove -keep-join-token`, "+
			"and join again with an empty data directory", path, err)
	}
	return c, nil
}

// Save writes the credentials to a data directory.
func (c *Credentials) Save(dataDir string) error {
	path := filepath.Join(dataDir, CredentialsFile)
	err := durable.MkdirAll(filepath.Dir(path), 0o755)
	if err == nil {
		err = durable.WriteFile(path, []byte(toJSON(c)), 0o600)
	}
	if err == nil && c.Joined() {
		err = c.saveCAFile(dataDir)
	}
	if err != nil {
		return fmt.Errorf("cannot save this agent's credentials: %w; %s", err, durable.Remedy(err))
	}
	return nil
}
