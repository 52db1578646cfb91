package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/cmd/consul/cloud/discover"
	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
	"github.com/actor-consul/consul/supervisor"
)

// givenFile has what the servers have given to this client agent (auto_config). It is in the data directory. Consul's agents
// read and write the same file.
const givenFile = "auto-config.json"

// introduceAgainMax limits the backoff between attempts to get the configuration.
const introduceAgainMax = 30 * time.Second

// given is what the servers have given to this client agent. The file is written after each new certificate, so that the agent
// starts without a new introduction.
type given struct {
	rt     *config.Runtime // says how to introduce this agent
	path   string          // of the file; "": it is kept in memory only
	answer atomic.Pointer[wire.AutoConfigResponse]

	log     *zap.Logger   // set before the agent starts
	changed chan struct{} // has a value while there are other settings than those in force
}

// receive replaces the configuration of a client agent by one with the settings from the servers.
func (in *loaded) receive(w waiter) error {
	g := &given{rt: in.rt, changed: make(chan struct{}, 1)}
	if g.rt.DataDir != "" {
		g.path = filepath.Join(g.rt.DataDir, givenFile)
	}
	answer, err := g.read()
	if err == nil && answer == nil {
		w.ui.Output("==> Requesting this agent's configuration from the servers...")
		err = w.retry("No server returned this agent's configuration (auto_config)", introduceAgainMax, func(ctx context.Context) (_ bool, err error) {
			answer, err = g.introduce(ctx)
			return false, err
		})
		if err == nil {
			err = g.write(answer)
		}
	}
	if err != nil {
		return err
	}
	g.useKeyring(answer)
	g.answer.Store(answer)
	in.given, in.args.Given = g, g.settings()
	return in.configure()
}

// settings returns the newest settings for config.Load. g may be nil.
func (g *given) settings() *wire.AgentConfig {
	if g == nil {
		return nil
	}
	return g.answer.Load().Config
}

// read returns the content of the file, or nil if there is none.
func (g *given) read() (*wire.AutoConfigResponse, error) {
	if g.path == "" {
		return nil, nil
	}
	text, err := os.ReadFile(g.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	answer := new(wire.AutoConfigResponse)
	if err == nil {
		err = json.Unmarshal(text, answer)
	}
	if err == nil && (answer.Config == nil || answer.Certificate == nil) {
		err = errors.New("the configuration or the certificate is missing")
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the auto_config result in %s: %w; remove the file, and give this agent a valid intro token", g.path, err)
	}
	return answer, nil
}

func (g *given) write(answer *wire.AutoConfigResponse) error {
	if g.path == "" {
		return nil
	}
	text, err := json.MarshalIndent(answer, "", "   ")
	if err == nil {
		err = durable.WriteFile(g.path, text, 0o600)
	}
	if err != nil {
		return fmt.Errorf("cannot save the auto_config result: %w", err)
	}
	return nil
}

// useKeyring replaces the gossip key by the primary one of the keyring, which may be newer.
func (g *given) useKeyring(answer *wire.AutoConfigResponse) {
	if g.path == "" || answer.Config.Gossip == nil || answer.Config.Gossip.Encryption == nil {
		return
	}
	if keys, err := readKeyring(filepath.Dir(g.path)); err == nil {
		answer.Config.Gossip.Encryption.Key = keys[0]
	}
}

// introduce asks each server once. The answer has the key of the certificate.
func (g *given) introduce(ctx context.Context) (*wire.AutoConfigResponse, error) {
	token, err := g.introToken()
	if err != nil {
		return nil, err
	}
	servers, err := g.servers(ctx)
	if err != nil {
		return nil, err
	}
	source, _ := netip.ParseAddr(g.rt.BindAddr) // validated with the configuration
	return supervisor.Introduce(ctx, supervisor.Introduction{
		TLS: g.rt.TLSInForce(), Node: g.rt.NodeName, Datacenter: g.rt.Datacenter, Domain: g.rt.Domain, JWT: token, Servers: servers, Source: source,
	})
}

// introToken returns the JWT. The file is read each time: a program may replace it before the JWT expires.
func (g *given) introToken() (string, error) {
	a := g.rt.AutoConfig
	if a.IntroToken != "" {
		return a.IntroToken.Reveal(), nil
	}
	path, err := config.CredentialPath(a.IntroTokenFile, os.Getenv)
	if err != nil {
		return "", fmt.Errorf("cannot read auto_config.intro_token_file: %w", err)
	}
	token, err := textfile.ReadToken(path)
	if err != nil {
		return "", fmt.Errorf("cannot read auto_config.intro_token_file: %w", err)
	}
	if token == "" {
		return "", fmt.Errorf("auto_config.intro_token_file %s is empty", a.IntroTokenFile)
	}
	return token, nil
}

// servers returns the addresses to ask.
func (g *given) servers(ctx context.Context) (all []string, err error) {
	agents := discover.Agents(g.rt.AutoConfig.ServerAddresses)
	found, err := findAll(ctx, agents.Sources)
	if err != nil {
		err = fmt.Errorf("auto_config.server_addresses: %w", err)
	}
	for _, address := range slices.Concat(agents.Addresses, found) {
		if _, _, failed := net.SplitHostPort(address); failed != nil {
			address = net.JoinHostPort(strings.Trim(address, "[]"), strconv.Itoa(g.rt.Ports.Server))
		}
		all = append(all, address)
	}
	if len(all) > 0 {
		return all, nil
	}
	return nil, err
}

// forSupervisor returns what the running agent needs. g may be nil.
func (g *given) forSupervisor(log *zap.Logger) *supervisor.Given {
	if g == nil {
		return nil
	}
	g.log = log
	return &supervisor.Given{Certificate: signedResponse(g.answer.Load()), Introduce: g.introduceAgain, Keep: g.keep}
}

func signedResponse(answer *wire.AutoConfigResponse) *wire.SignedResponse {
	c := answer.Certificate
	return &wire.SignedResponse{
		IssuedCert:    wire.IssuedCert{SerialNumber: c.SerialNumber, CertPEM: c.CertPEM, PrivateKeyPEM: secret.Text(c.PrivateKeyPEM), Agent: c.Agent, AgentURI: c.AgentURI, ValidAfter: c.ValidAfter.Time(), ValidBefore: c.ValidBefore.Time()},
		ManualCARoots: answer.ExtraCACertificates,
	}
}

// introduceAgain gets everything anew: the certificate has expired, or the ACL token was deleted.
func (g *given) introduceAgain(ctx context.Context) (*wire.SignedResponse, error) {
	answer, err := g.introduce(ctx)
	if err != nil {
		return nil, err
	}
	g.answer.Store(answer)
	select {
	case g.changed <- struct{}{}:
	default:
	}
	return signedResponse(answer), nil
}

// follow puts other settings from the servers in force until the agent ends. g may be nil.
func (g *given) follow(agent *supervisor.Agent) {
	if g == nil {
		return
	}
	for {
		select {
		case <-g.changed:
			g.log.Info("received a new auto_config result from the servers")
			_, _ = agent.Reload(context.Background()) // the supervisor logs the result
		case <-agent.Done():
			return
		}
	}
}

// keep stores a new certificate, and the servers of today.
func (g *given) keep(cert *wire.SignedResponse, servers []string) {
	answer := *g.answer.Load()
	answer.Certificate = wire.NewProtoIssuedCert(&cert.IssuedCert)
	if len(servers) > 0 && answer.Config.Gossip != nil {
		settings, gossip := *answer.Config, *answer.Config.Gossip
		gossip.RetryJoinLAN = servers
		settings.Gossip, answer.Config = &gossip, &settings
	}
	g.answer.Store(&answer)
	if err := g.write(&answer); err != nil {
		g.log.Error("this agent will need a valid intro token after a restart", zap.Error(err))
	}
}
