package certs

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestFileConditions(t *testing.T) {
	ca, now := catest.New(t, "ours"), time.Now()
	files := func(life time.Duration) messages.TLSSection {
		f := ca.Issue(agentca.Template{Role: agentca.Client, Datacenter: "dc1", NotBefore: now.Add(-time.Second), NotAfter: now.Add(life)})
		return messages.TLSSection{CAFile: ca.File, CertFile: f.Cert, KeyFile: f.Key}
	}
	s, _, err := readSet(messages.TLSConfig{RPC: files(20 * time.Minute), HTTPS: files(10 * time.Minute)}, rules{})
	if err != nil {
		t.Fatal(err)
	}
	caLeft, retired := s.rpc.cas[0].until.Sub(now), s.rpc.cas[0]
	retired.until = now.Add(-time.Hour)
	s.rpc.cas = append(s.rpc.cas, retired)
	for _, tc := range []struct {
		after  time.Duration
		server bool
		want   string
	}{
		{0, true, ""},
		{9 * time.Minute, true, "api-certificate-expiring"},
		{19 * time.Minute, true, "api-certificate-expired certificate-expiring"},
		{19 * time.Minute, false, "api-certificate-expired client-certificate-expiring"},
		{caLeft - time.Second, true, "agent-ca-expiring api-certificate-expired certificate-expired"},
		{caLeft + time.Second, false, "agent-ca-expired api-certificate-expired client-certificate-expired"},
	} {
		if got := actortest.Causes(Telemetry{}.fileConditions(s, tc.server, now.Add(tc.after))); got != tc.want {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}

func TestAutoFailureConditions(t *testing.T) {
	now, broken := time.Now(), errors.New("EOF")
	valid, expired := &autoCert{info: certInfo{until: now.Add(time.Minute)}}, new(autoCert)
	for _, tc := range []struct {
		failure autoFailure
		current *autoCert
		want    string
	}{
		{autoFailure{}, valid, ""},
		{autoFailure{err: broken, since: now}, nil, ""},
		{autoFailure{err: wire.RemoteError("No cluster leader")}, nil, ""},
		{autoFailure{err: broken}, expired, "no-certificate"},
		{autoFailure{err: broken}, valid, "certificate-renewal-failing"},
		{autoFailure{err: wire.ErrPermissionDenied, usedJWT: true}, nil, "no-certificate"},
		{autoFailure{err: wire.ErrACLNotFound, hadToken: true}, valid, "agent-token-denied certificate-renewal-failing"},
	} {
		if got := actortest.Causes(tc.failure.conditions(tc.current, now)); got != tc.want {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}

func TestLeafConditions(t *testing.T) {
	now, key := time.Now(), leafKey{service: "web"}
	l := leaves{key: {cert: &wire.IssuedCert{ValidBefore: now.Add(time.Hour)}}}
	for _, want := range []string{"leaf-renewal-failing", "leaf-expired"} {
		if got := l.conditions(now); got != nil {
			t.Errorf("without a recent failure: got %v", got)
		}
		l.keep(key, 0, now)
		if got := actortest.Causes(l.conditions(now)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		now = now.Add(day)
	}
}

func TestRemedyEndsTheBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sys, config := actortest.System(t), messages.TLSConfig{AutoEncrypt: messages.AutoEncrypt{Request: true}}
		supervisor := actortest.NewProbe(t, sys, "conditions")
		var tokens messages.Published[messages.AgentTokens]
		var calls atomic.Int64
		tokens.Publish(messages.NewAgentTokens(nil))
		address, _ := actortest.Parent[messages.Certs](t, sys, New(Config{
			Logger: zap.NewNop(), Keychain: NewKeychain("dc1", "consul."), NodeName: "web-1", TLS: config,
			Tokens: &tokens, Conditions: condition.Reporter{Supervisor: supervisor.Address[messages.Supervisor](sys)},
			Sign: func(context.Context, *wire.AutoEncryptRequest) (*wire.SignedResponse, error) {
				calls.Add(1)
				return nil, wire.ErrPermissionDenied
			},
		}), Name)
		wantRetry := func(causes string) {
			t.Helper()
			synctest.Wait()
			all := supervisor.LastConditions()
			if n := calls.Swap(0); n != 1 || actortest.Causes(all) != causes || !strings.Contains(all[1].Detail, "acl.tokens.agent") {
				t.Errorf("got %d requests and %v, want one and %q", n, all, causes)
			}
		}
		wantRetry("agent-token-missing no-certificate")
		messages.PublishAgentTokens(&tokens, messages.NewAgentTokens(map[messages.TokenUse]string{messages.TokenForAgent: "x"}))
		wantRetry("agent-token-denied no-certificate")
		if _, err := ask.Do(t.Context(), address, &messages.LoadCertificates{TLS: config}); err != nil {
			t.Fatal(err)
		}
		wantRetry("agent-token-denied no-certificate")
	})
}
