package supervisor

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/actors/agent/logs"
	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/messages"
	credential "github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// introToken returns a JWT for a node, and the public key of its issuer in PEM.
func introToken(t *testing.T, node string) (token, public string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		t.Fatal(err)
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, nil)
	if err != nil {
		t.Fatal(err)
	}
	token, err = jwt.Signed(signer).Claims(map[string]any{"iat": time.Now().Unix(), "node": node}).Serialize()
	if err != nil {
		t.Fatal(err)
	}
	return token, string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
}

// TestAutoConfig introduces a client agent to a server. The agent has its certificate renewed with the token that it got, and
// introduces itself again after the token was deleted.
func TestAutoConfig(t *testing.T) {
	t.Parallel()
	const management = "11111111-aaaa-4aaa-8aaa-111111111111"
	ca := catest.New(t, "ours")
	own, token := ca.Server(), ""
	server := newSite(t)
	server.cfg.Connect.Enabled = true
	server.cfg.ACL = messages.ACLConfig{Enabled: true, InitialManagement: management}
	server.cfg.Encrypt = messages.EncryptConfig{EncryptKey: "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=", EncryptVerifyIncoming: true, EncryptVerifyOutgoing: true}
	server.cfg.Settings.TLS = messages.TLSConfig{
		RPC: messages.TLSSection{
			CAFile: ca.File, CertFile: own.Cert, KeyFile: own.Key, VerifyIncoming: true, VerifyOutgoing: true, VerifyServerHostname: true,
		},
		AutoEncrypt: messages.AutoEncrypt{Introduce: true},
	}
	server.cfg.Introductions = &Introductions{Assertions: []string{`value.node == "${node}"`}}
	public := ""
	token, public = introToken(t, "client")
	server.cfg.Introductions.Method = &wire.ACLAuthMethod{Type: authmethod.TypeJWT, Config: map[string]any{
		"JWTValidationPubKeys": public, "ClaimMappings": map[string]any{"node": "node"},
	}}
	if err := server.cfg.Introductions.Check(); err != nil {
		t.Fatal(err)
	}
	server.start()
	defer server.stop()

	intro := Introduction{
		TLS:  messages.TLSConfig{RPC: messages.TLSSection{CAFile: ca.File, VerifyOutgoing: true}, AutoEncrypt: messages.AutoEncrypt{Request: true}},
		Node: "client", Datacenter: "dc1", Domain: "consul.", JWT: token, Servers: []string{server.at("serverrpc")},
	}
	for want, wrong := range map[string]Introduction{
		"Failed JWT claim assertion":   {TLS: intro.TLS, Node: "other", Datacenter: "dc1", JWT: token, Servers: intro.Servers},
		"Failed JWT authorization":     {TLS: intro.TLS, Node: "client", Datacenter: "dc1", JWT: token + "x", Servers: intro.Servers},
		"set datacenter on the client": {TLS: intro.TLS, Node: "client", Datacenter: "dc2", JWT: token, Servers: intro.Servers},
		"certificate was rejected": {
			TLS:  messages.TLSConfig{RPC: messages.TLSSection{CAFile: catest.New(t, "other").File, VerifyOutgoing: true}},
			Node: "client", Datacenter: "dc1", JWT: token, Servers: intro.Servers,
		},
	} {
		if _, err := Introduce(t.Context(), wrong); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("err = %v, want %s", err, want)
		}
	}
	var answer *wire.AutoConfigResponse
	server.await("the new leader to have a certificate authority", func() (done bool) {
		var err error
		answer, err = Introduce(t.Context(), intro)
		return err == nil
	})
	c := answer.Config
	if c.Gossip.Encryption.Key != server.cfg.Encrypt.EncryptKey || strings.Join(c.Gossip.RetryJoinLAN, " ") != server.at("lan") || !c.TLS.VerifyServerHostname || c.ACL.DefaultPolicy != "deny" {
		t.Errorf("the server has given %+v", c)
	}

	given := &Given{
		Certificate: &wire.SignedResponse{IssuedCert: wire.IssuedCert{CertPEM: answer.Certificate.CertPEM, PrivateKeyPEM: credential.Text(answer.Certificate.PrivateKeyPEM)}},
		Introduce:   func(context.Context) (*wire.SignedResponse, error) { return nil, errors.New("introduced again") },
		Keep:        func(*wire.SignedResponse, []string) {},
	}
	client := newSite(t)
	cfg := client.cfg
	cfg.Node.Name, cfg.Node.ID, cfg.Server = "client", "6f6c1ae0-52b0-4b5e-8c8e-5a4e1d0f0a02", false
	cfg.WAN, cfg.Raft = messages.PoolConfig{}, messages.RaftConfig{}
	cfg.LAN.Join, cfg.Encrypt = c.Gossip.RetryJoinLAN, server.cfg.Encrypt
	cfg.ACL, cfg.Given = messages.ACLConfig{Enabled: true}, given
	cfg.Settings.Tokens = map[messages.TokenUse]string{messages.TokenForAgent: c.ACL.Tokens.Agent}
	cfg.Settings.TLS = intro.TLS
	cfg.Settings.TLS.RPC.VerifyServerHostname = true
	cfg.Logger, cfg.LogControl = logs.NewLogger(logs.Options{Level: zapcore.DebugLevel, Sinks: []io.Writer{io.Discard}})
	b := newBuilder(cfg, NewSystem(logs.Slog(cfg.Logger)))
	agent, err := b.start(t.Context(), b.tree())
	if err != nil {
		t.Fatal(err)
	}
	client.agent = agent
	defer client.stop()
	client.await("the client agent to write a key", func() bool {
		status, body := client.ask(t, http.MethodPut, "/v1/kv/k", "v", management)
		return status == http.StatusOK && body == "true"
	})

	_, csr, err := connectca.RequestForClient("dc1", "client", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	renewed, err := b.signGiven(t.Context(), &wire.AutoEncryptRequest{Datacenter: "dc1", CSR: csr})
	if err != nil || renewed.IssuedCert.Agent != "client" {
		t.Errorf("renewed: %v, %v", renewed, err)
	}
	var self wire.ACLToken
	if _, body := client.ask(t, http.MethodGet, "/v1/acl/token/self", "", c.ACL.Tokens.Agent); json.Unmarshal([]byte(body), &self) != nil {
		t.Fatal(body)
	}
	if status, body := client.ask(t, http.MethodDelete, "/v1/acl/token/"+self.AccessorID, "", management); status != http.StatusOK {
		t.Fatal(body)
	}
	if _, err := b.signGiven(t.Context(), &wire.AutoEncryptRequest{Datacenter: "dc1", CSR: csr}); err == nil || !strings.HasSuffix(err.Error(), "introduced again") {
		t.Errorf("without the token: %v", err)
	}
}
