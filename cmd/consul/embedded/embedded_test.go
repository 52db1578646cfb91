package embedded_test

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/cmd/consul/embedded"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func start(t *testing.T, logger *zap.Logger, args ...string) (*embedded.Agent, *api.Client) {
	t.Helper()
	agent, err := embedded.Start(t.Context(), embedded.Options{Logger: logger, Args: args})
	must(t, err)
	t.Cleanup(func() { must(t, agent.Stop()) })
	client, err := api.NewClient(&api.Config{Address: agent.HTTPAddr, Token: "root"})
	must(t, err)
	return agent, client
}

func TestServersAreSeparate(t *testing.T) {
	defer goleak.VerifyNone(t)
	first, one := start(t, nil)
	second, other := start(t, nil)
	_, err := one.KV().Put(&api.KVPair{Key: "only-here"}, nil)
	must(t, err)
	must(t, first.Leave())
	pair, _, err := other.KV().Get("only-here", nil)
	if pair != nil || err != nil {
		t.Errorf("the second server returned %v, %v", pair, err)
	}
	must(t, second.Stop())
	must(t, second.Leave())
}

func TestSessionsWorkImmediately(t *testing.T) {
	const acls = `acl { enabled = true, default_policy = "deny", tokens { initial_management = "root", agent = "root" } }`
	for _, settings := range []string{"", acls} {
		session := func(args ...string) *embedded.Agent {
			agent, client := start(t, nil, append(args, "-hcl", settings)...)
			_, _, err := client.Session().Create(nil, nil)
			must(t, err)
			return agent
		}
		server := session()
		session("-server=false", "-join", server.LANAddr)
		session("-join", server.LANAddr)
	}
}

func TestStartDoesNotWaitForWhatCannotHappen(t *testing.T) {
	const acls = `acl { enabled = true, default_policy = "deny" }`
	server, _ := start(t, nil, "-hcl", acls)
	start(t, nil, "-server=false")
	start(t, nil, "-read-replica", "-join", server.LANAddr, "-hcl", acls)
	start(t, nil, "-server=false", "-join", server.LANAddr, "-hcl", acls)
	start(t, nil, "-server=false", "-join", server.LANAddr)
}

func TestThreeServersAreVoters(t *testing.T) {
	first, _ := start(t, nil)
	start(t, nil, "-join", first.LANAddr)
	_, client := start(t, nil, "-join", first.LANAddr)
	peers, err := client.Operator().RaftGetConfiguration(nil)
	must(t, err)
	if len(peers.Servers) != 3 || slices.ContainsFunc(peers.Servers, func(s *api.RaftServer) bool { return !s.Voter }) {
		t.Errorf("%d servers, or one has no vote", len(peers.Servers))
	}
}

func TestLogger(t *testing.T) {
	core, lines := observer.New(zap.InfoLevel)
	agent, client := start(t, zap.New(core))
	must(t, client.Agent().Reload())
	elected := lines.FilterMessage("New leader elected: " + agent.Name)
	if elected.FilterField(zap.String("node", agent.Name)).FilterField(zap.String("actor", "leader")).Len() != 1 {
		t.Errorf("the election was logged as %v", elected.All())
	}
	if n := lines.FilterLevelExact(zap.DebugLevel).Len(); n > 0 {
		t.Errorf("%d lines are below the logger's level", n)
	}
}

func TestConfigurationFileKeepsItsSettings(t *testing.T) {
	file := filepath.Join(t.TempDir(), "agent.hcl")
	must(t, os.WriteFile(file, []byte(`node_name = "alder", ports { dns = -1 }, connect { enabled = false }`), 0o600))
	agent, _ := start(t, nil, "-config-file", file)
	if agent.Name != "alder" || agent.DNSAddr != "" {
		t.Errorf("got %+v, want the name alder and no DNS", agent)
	}
}

func TestStartErrors(t *testing.T) {
	defer goleak.VerifyNone(t)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer taken.Close()
	_, port, _ := net.SplitHostPort(taken.Addr().String())
	for arg, want := range map[string]string{
		"-nod=a":             "not defined: -nod",
		"-join=127.0.0.1:1":  "127.0.0.1:1",
		"extra":              "extra arguments",
		"-syslog":            "enable_syslog (-syslog) needs an agent in its own process",
		"-http-port=" + port: port,
	} {
		_, err := embedded.Start(t.Context(), embedded.Options{Args: []string{arg}})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", arg, err, want)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := embedded.Start(ctx, embedded.Options{}); !errors.Is(err, context.Canceled) {
		t.Errorf("a cancelled start returned %v", err)
	}
}
