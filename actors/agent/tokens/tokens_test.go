package tokens

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// agent is a tokens actor over a data directory.
type agent struct {
	address ask.Address[messages.Tokens]
	tokens  messages.Published[messages.AgentTokens]
}

func start(t *testing.T, dir, configured string) *agent {
	t.Helper()
	a := new(agent)
	sys := actortest.System(t)
	var parent *actortest.Probe
	a.address, parent = actortest.Parent[messages.Tokens](t, sys, New(Config{
		Logger: zap.NewNop(), Persist: true, DataDir: dir, Tokens: &a.tokens,
		Configured: map[messages.TokenUse]string{messages.TokenForAgent: configured},
	}), Name)
	actortest.AwaitReady(t, parent)
	return a
}

func (a *agent) set(t *testing.T, token secret.Text) {
	t.Helper()
	if _, err := ask.Do(t.Context(), a.address, &messages.SetAgentToken{Use: messages.TokenForAgent, Secret: token}); err != nil {
		t.Fatal(err)
	}
}

func (a *agent) want(t *testing.T, secret string) {
	t.Helper()
	if got := a.tokens.Load().Secret(messages.TokenForAgent); got != secret {
		t.Errorf("the agent token is %q, want %q", got, secret)
	}
}

// TestTokenSurvivesRestart sets a token over HTTP. It is in force after a restart, until the
// configuration has a newer one.
func TestTokenSurvivesRestart(t *testing.T) {
	dir := t.TempDir()
	a := start(t, dir, "configured")
	a.want(t, "configured")
	before := a.tokens.Load().Replaced()
	a.set(t, "over-http")
	a.want(t, "over-http")
	<-before
	if info, err := os.Stat(filepath.Join(dir, fileName)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file is %v, %v", info, err)
	}
	a = start(t, dir, "configured")
	a.want(t, "over-http")
	start(t, dir, "newer").want(t, "newer")
	a.set(t, "")
	a.want(t, "")
	start(t, dir, "configured").want(t, "configured")
}

// TestConsulsFile reads a file that Consul has written. Its tokens win over the configuration, and
// the log says so.
func TestConsulsFile(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, fileName), []byte(`{"agent": "a", "agent_master": "r", "dns": "d"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	a := start(t, dir, "configured")
	a.want(t, "a")
	if tokens := a.tokens.Load(); tokens.Secret(messages.TokenForRecovery) != "r" || tokens.Secret(messages.TokenForDNS) != "d" {
		t.Error("tokens of the file are missing")
	}
	set, err := decode([]byte(`{"agent": "a"}`))
	if err != nil {
		t.Fatal(err)
	}
	lines := state{configured: map[messages.TokenUse]string{messages.TokenForAgent: "configured"}, set: set}.conflicts()
	if len(lines) != 1 || !strings.Contains(lines[0], `the "agent" token set through the HTTP API`) {
		t.Errorf("the log says %q", lines)
	}
}

// TestUnreadableFile: the agent does not start without the tokens that it was given.
func TestUnreadableFile(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, fileName), []byte(`{"agent": `), 0o600); err != nil {
		t.Fatal(err)
	}
	_, parent := actortest.Parent[messages.Tokens](t, actortest.System(t), New(Config{
		Logger: zap.NewNop(), Persist: true, DataDir: dir, Tokens: new(messages.Published[messages.AgentTokens]),
	}), Name)
	if failed := actortest.Next[*messages.StartFailed](t, parent); !strings.Contains(failed.Err.Error(), "repair or remove the file") {
		t.Error(failed.Err)
	}
}

func TestChangedTokensStartASync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type secrets = map[messages.TokenUse]string
		sys, published := actortest.System(t), new(messages.Published[messages.AgentTokens])
		var syncedWith []string
		local := actortest.NewProbeFunc(t, sys, "local", func(ctx actor.Context) bool {
			if _, ok := ctx.Message().(*messages.TokensChanged); ok {
				syncedWith = append(syncedWith, published.Load().Secret(messages.TokenForAgent))
			}
			return true
		})
		cfg := Config{Logger: zap.NewNop(), Tokens: published, Local: local.Address[messages.Local](sys), Configured: secrets{messages.TokenForAgent: "first"}}
		address, parent := actortest.Parent[messages.Tokens](t, sys, New(cfg), Name)
		actortest.AwaitReady(t, parent)
		for _, next := range []secrets{
			cfg.Configured, {messages.TokenForAgent: "first", messages.TokenForDNS: "unrelated"}, {messages.TokenForAgent: "reloaded"},
		} {
			address.Tell(&messages.Reconfigure{Tokens: next})
			synctest.Wait()
		}
		(&agent{address: address}).set(t, "over-http")
		synctest.Wait()
		if got, want := strings.Join(syncedWith, " "), "reloaded over-http"; got != want {
			t.Errorf("synced with %q, want %q", got, want)
		}
	})
}

func TestReloadReportsAnUnusedToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logged := observer.New(zap.WarnLevel)
		configured := map[messages.TokenUse]string{messages.TokenForAgent: "configured"}
		cfg := Config{Logger: zap.New(core), Tokens: new(messages.Published[messages.AgentTokens]), Configured: configured}
		address, parent := actortest.Parent[messages.Tokens](t, actortest.System(t), New(cfg), Name)
		actortest.AwaitReady(t, parent)
		for _, step := range []struct {
			overHTTP secret.Text
			warnings int
		}{{"configured", 0}, {"other", 1}} {
			(&agent{address: address}).set(t, step.overHTTP)
			address.Tell(&messages.Reconfigure{Tokens: configured})
			synctest.Wait()
			if logged.FilterMessageSnippet("instead of the configured one").Len() != step.warnings {
				t.Errorf("after setting %q, the log has %v", step.overHTTP, logged.All())
			}
		}
	})
}
