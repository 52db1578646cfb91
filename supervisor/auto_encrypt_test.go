package supervisor

import (
	"io"
	"net/http"
	"testing"

	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/actors/agent/logs"
	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/messages"
)

// TestAutoEncrypt starts a client agent without a certificate. It gets one from the server, which
// accepts no agent without, and can then write a key.
func TestAutoEncrypt(t *testing.T) {
	t.Parallel()
	ca := catest.New(t, "ours")
	own := ca.Server()
	server := newSite(t)
	server.cfg.Connect.Enabled = true
	server.cfg.Settings.TLS = messages.TLSConfig{
		RPC: messages.TLSSection{
			CAFile: ca.File, CertFile: own.Cert, KeyFile: own.Key, VerifyIncoming: true, VerifyOutgoing: true, VerifyServerHostname: true,
		},
		AutoEncrypt: messages.AutoEncrypt{Allow: true},
	}
	server.start()
	defer server.stop()

	client := newSite(t)
	cfg := client.cfg
	cfg.Node.Name, cfg.Node.ID, cfg.Server = "client", "6f6c1ae0-52b0-4b5e-8c8e-5a4e1d0f0a02", false
	cfg.WAN, cfg.Raft = messages.PoolConfig{}, messages.RaftConfig{}
	cfg.LAN.Join = []string{server.at("lan")}
	cfg.Settings.TLS = messages.TLSConfig{
		RPC:         messages.TLSSection{CAFile: ca.File, VerifyIncoming: true, VerifyOutgoing: true, VerifyServerHostname: true},
		HTTPS:       messages.TLSSection{CAFile: ca.File, VerifyIncoming: true},
		AutoEncrypt: messages.AutoEncrypt{Request: true},
	}
	cfg.Logger, cfg.LogControl = logs.NewLogger(logs.Options{Level: zapcore.DebugLevel, Sinks: []io.Writer{io.Discard}})
	agent, err := Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	client.agent = agent
	defer client.stop()
	client.await("the client agent to write a key", func() bool {
		status, body := client.ask(t, http.MethodPut, "/v1/kv/k", "v", "")
		return status == http.StatusOK && body == "true"
	})
}
