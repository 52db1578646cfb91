package certs

import (
	"context"
	"crypto/tls"
	"errors"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// stage is an actor with its log.
type stage struct {
	keys   *Keychain
	at     ask.Address[messages.Certs]
	parent *actortest.Probe
	log    *observer.ObservedLogs
}

type fail struct{}

func open(t *testing.T, section messages.TLSSection) *stage {
	t.Helper()
	core, log := observer.New(zapcore.InfoLevel)
	s := &stage{keys: NewKeychain("dc1", "consul."), log: log}
	produce := New(Config{Logger: zap.New(core), TLS: messages.TLSConfig{RPC: section}, Keychain: s.keys, Server: true})
	s.at, s.parent = actortest.Parent[messages.Certs](t, actortest.System(t), func() actor.Actor {
		inner := produce()
		return actor.ReceiveFunc(func(ctx actor.Context) {
			if _, ok := ctx.Message().(*fail); ok {
				panic("for the test")
			}
			inner.Receive(ctx)
		})
	}, Name)
	return s
}

// load makes the actor read the files again, and checks which files have new
// certificates.
func (s *stage) load(t *testing.T, section messages.TLSSection, changed ...string) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	got, err := ask.Do(ctx, s.at, &messages.LoadCertificates{TLS: messages.TLSConfig{RPC: section}})
	if !slices.Equal(got.Changed, changed) {
		t.Errorf("changed files: %q, want %q", got.Changed, changed)
	}
	return err
}

// serial returns the serial number of the certificate in force, or "" if there is
// none.
func (s *stage) serial(t *testing.T) string {
	t.Helper()
	conf := s.keys.Incoming()
	if conf == nil {
		return ""
	}
	return conf.Certificates[0].Leaf.SerialNumber.String()
}

func sectionOf(ca *catest.CA, f catest.Files) messages.TLSSection {
	return messages.TLSSection{CAFile: ca.File, CertFile: f.Cert, KeyFile: f.Key, VerifyIncoming: true, VerifyOutgoing: true, VerifyServerHostname: true}
}

// TestReload checks that new files come into force, that invalid files change
// nothing, and that the certificates survive a restart of the actor.
func TestReload(t *testing.T) {
	ca := catest.New(t, "ours")
	f := ca.Server()
	section := sectionOf(ca, f)
	s := open(t, section)
	actortest.AwaitReady(t, s.parent)
	first := s.serial(t)

	if err := s.load(t, section); err != nil {
		t.Fatal(err)
	}
	f.Replace(t, ca.Server())
	if err := s.load(t, section, f.Cert); err != nil {
		t.Fatal(err)
	}
	second := s.serial(t)
	if second == first {
		t.Error("the new certificate is not in force")
	}

	f.Replace(t, ca.Expired())
	if err := s.load(t, section); err == nil || !strings.Contains(err.Error(), f.Cert) || !strings.Contains(err.Error(), "expired") {
		t.Errorf("an expired certificate: %v", err)
	}
	if s.serial(t) != second {
		t.Error("the old certificate is not in force any more")
	}

	s.at.Unchecked[any]().Tell(&fail{})
	actortest.AwaitReady(t, s.parent)
	if s.serial(t) != second || s.log.FilterMessageSnippet("cannot reload the certificates").Len() != 1 {
		t.Errorf("after a failure: %v", s.log.All())
	}

	if err := s.load(t, messages.TLSSection{}); err != nil || s.serial(t) != "" || !s.keys.AllowsPlain() {
		t.Errorf("without TLS: %v", err)
	}
}

func TestDoesNotStart(t *testing.T) {
	s := open(t, messages.TLSSection{VerifyIncoming: true})
	if got := actortest.Next[*messages.StartFailed](t, s.parent); !strings.HasPrefix(got.Err.Error(), "tls.internal_rpc: verify_incoming is set") {
		t.Errorf("err = %v", got.Err)
	}
	if s.keys.Incoming() != nil || s.keys.AllowsPlain() {
		t.Error("an empty keychain accepts connections")
	}
	if _, err := s.keys.Outgoing("dc1"); err == nil {
		t.Error("an empty keychain permits connections")
	}
}

// TestExpiry checks the warnings about a certificate until it has expired, in virtual
// time.
func TestExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := catest.New(t, "ours")
		s := open(t, sectionOf(ca, ca.Issue(agentca.Template{Role: agentca.Server, Datacenter: "dc1", NotAfter: time.Now().Add(72 * time.Hour)})))
		synctest.Wait()
		time.Sleep(47 * time.Hour)
		if n := s.log.FilterLevelExact(zap.WarnLevel).Len(); n != 0 {
			t.Errorf("warned %d times two days before", n)
		}
		time.Sleep(24 * time.Hour)
		if n := s.log.FilterMessage("this agent's certificate will expire soon: replace the file and reload").Len(); n != 2 {
			t.Errorf("reported %d times on the last day, want a warning and then an error", n)
		}
		time.Sleep(2 * time.Hour)
		if n := s.log.FilterMessage("this agent's certificate has expired: replace the file and reload").Len(); n != 1 {
			t.Errorf("reported %d times that it has expired", n)
		}
	})
}

// TestOutgoing checks which server name the keychain expects.
func TestOutgoing(t *testing.T) {
	ca := catest.New(t, "ours")
	f := ca.Server()
	for name, tt := range map[string]struct {
		tweak func(*messages.TLSSection)
		dc    string
		want  string // the server name; "": any; "-": no TLS
	}{
		"own":       {func(*messages.TLSSection) {}, "dc1", "server.dc1.consul"},
		"elsewhere": {func(*messages.TLSSection) {}, "dc2", "server.dc2.consul"},
		"any_name":  {func(s *messages.TLSSection) { s.VerifyServerHostname, s.AnyServerName = false, true }, "dc1", ""},
		"default":   {func(s *messages.TLSSection) { s.VerifyServerHostname = false }, "dc1", "server.dc1.consul"},
		"implied":   {func(s *messages.TLSSection) { s.VerifyOutgoing = false }, "dc1", "server.dc1.consul"},
		"plain":     {func(s *messages.TLSSection) { s.VerifyOutgoing, s.VerifyServerHostname = false, false }, "dc2", "-"},
	} {
		t.Run(name, func(t *testing.T) {
			section := sectionOf(ca, f)
			tt.tweak(&section)
			s := open(t, section)
			actortest.AwaitReady(t, s.parent)
			conf, err := s.keys.Outgoing(tt.dc)
			if err != nil {
				t.Fatal(err)
			}
			if (conf == nil) != (tt.want == "-") || conf != nil && conf.ServerName != tt.want {
				t.Errorf("configuration %+v, want the server name %q", conf, tt.want)
			}
			if conf != nil && conf.InsecureSkipVerify != (conf.VerifyConnection != nil && tt.want == "") {
				t.Error("the certificate is not verified")
			}
		})
	}
}

// TestHTTPS checks that each connection gets the certificate in force.
func TestHTTPS(t *testing.T) {
	k := NewKeychain("dc1", "consul")
	conf := k.HTTPS()
	for _, tt := range []struct {
		set  *set
		want error
	}{{nil, errNotLoaded}, {&set{}, errNoHTTPS}, {&set{awaitsAuto: true}, errAwaitsAuto}} {
		if tt.set != nil {
			k.newest.Publish(tt.set)
		}
		if _, err := conf.GetConfigForClient(&tls.ClientHelloInfo{}); !errors.Is(err, tt.want) {
			t.Errorf("without a certificate: %v, want %v", err, tt.want)
		}
	}
	ca := catest.New(t, "ours")
	f := ca.Server()
	set, _, err := loadSet(t, messages.TLSSection{}, messages.TLSSection{CAFile: ca.File, CertFile: f.Cert, KeyFile: f.Key, VerifyIncoming: true})
	if err != nil {
		t.Fatal(err)
	}
	k.newest.Publish(set)
	got, err := conf.GetConfigForClient(&tls.ClientHelloInfo{})
	if err != nil || got.ClientAuth != tls.RequireAndVerifyClientCert || len(got.NextProtos) != 2 {
		t.Errorf("with a certificate: %+v, %v", got, err)
	}
}

// TestServersSignLater has the servers refuse to issue the certificate of the agent. That is an error only if it lasts.
func TestServersSignLater(t *testing.T) {
	ca, now := catest.New(t, "ours"), time.Now().Round(0) // without the monotonic clock, which is another one in the bubble
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(now)) // the authority is valid from then on
		core, log := observer.New(zapcore.InfoLevel)
		_, parent := actortest.Parent[messages.Certs](t, actortest.System(t), New(Config{
			Logger: zap.New(core), Keychain: NewKeychain("dc1", "consul."), NodeName: "web-1",
			TLS: messages.TLSConfig{RPC: messages.TLSSection{CAFile: ca.File, VerifyOutgoing: true}, AutoEncrypt: messages.AutoEncrypt{Request: true}},
			Sign: func(context.Context, *wire.AutoEncryptRequest) (*wire.SignedResponse, error) {
				return nil, wire.ErrACLNotFound
			},
		}), Name)
		actortest.AwaitReady(t, parent)
		time.Sleep(autoRetryMin)
		synctest.Wait()
		if log.Len() != 0 {
			t.Errorf("logged at once: %v", log.All())
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if log.Len() != 1 || !strings.Contains(log.All()[0].Message, "no server has issued this agent's certificate") {
			t.Errorf("logged %v, want one line", log.All())
		}
		if log.FilterField(zap.String("remedy", "set acl.tokens.agent to a token from `consul acl token create -node-identity=web-1:dc1`")).Len() != 1 {
			t.Errorf("logged %v, want the remedy", log.All())
		}
	})
}

// TestFirstCertificate starts with a certificate of the last run. It is used until a part of its life has passed, or replaced at
// once if it has expired. Each new one is kept.
func TestFirstCertificate(t *testing.T) {
	ca, now := catest.New(t, "ours"), time.Now().Round(0)
	issue := func(from, until time.Duration) *wire.SignedResponse {
		f := ca.Issue(agentca.Template{Role: agentca.Client, Datacenter: "dc1", NotBefore: now.Add(from), NotAfter: now.Add(until)})
		cert, err := os.ReadFile(f.Cert)
		if err != nil {
			t.Fatal(err)
		}
		key, err := os.ReadFile(f.Key)
		if err != nil {
			t.Fatal(err)
		}
		return &wire.SignedResponse{IssuedCert: wire.IssuedCert{CertPEM: string(cert), PrivateKeyPEM: secret.Text(key)}}
	}
	next, later := issue(0, time.Hour), issue(0, 48*time.Hour)
	for _, c := range []struct {
		name        string
		first       *wire.SignedResponse
		early, late int // certificates that the servers have issued at the start, and when that of an hour has ended
	}{
		{"valid", issue(0, time.Hour), 0, 1},
		{"expired", issue(-2*time.Hour, -time.Hour), 1, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(time.Until(now.Add(time.Second)))
				var issued, kept atomic.Int64
				_, parent := actortest.Parent[messages.Certs](t, actortest.System(t), New(Config{
					Logger: zap.NewNop(), Keychain: NewKeychain("dc1", "consul."), NodeName: "web-1",
					TLS: messages.TLSConfig{RPC: messages.TLSSection{CAFile: ca.File, VerifyOutgoing: true}, AutoEncrypt: messages.AutoEncrypt{Request: true}},
					Sign: func(context.Context, *wire.AutoEncryptRequest) (*wire.SignedResponse, error) {
						if issued.Add(1) > int64(c.early) {
							return later, nil
						}
						return next, nil
					},
					First: c.first, Keep: func(*wire.SignedResponse) { kept.Add(1) },
				}), Name)
				actortest.AwaitReady(t, parent)
				time.Sleep(10 * time.Second)
				synctest.Wait()
				if n := issued.Load(); n != int64(c.early) {
					t.Errorf("%d certificates were issued at the start, want %d", n, c.early)
				}
				time.Sleep(time.Until(now.Add(time.Hour)))
				synctest.Wait()
				if n := issued.Load(); n != int64(c.late) || kept.Load() != n {
					t.Errorf("%d certificates were issued in an hour, want %d; %d were kept", n, c.late, kept.Load())
				}
			})
		})
	}
}

// TestChecks checks that a check gets the certificate in force, and always verifies
// the service, even if port 8300 verifies nothing.
func TestChecks(t *testing.T) {
	k := NewKeychain("dc1", "consul")
	if conf := k.Checks(); conf.RootCAs == nil || conf.GetClientCertificate != nil {
		t.Error("an empty keychain trusts certificates")
	}
	ca := catest.New(t, "ours")
	for range 2 {
		f := ca.Client()
		set, _, err := loadSet(t, messages.TLSSection{CAFile: ca.File, CertFile: f.Cert, KeyFile: f.Key}, messages.TLSSection{})
		if err != nil {
			t.Fatal(err)
		}
		k.newest.Publish(set)
		shown, err := k.Checks().GetClientCertificate(nil)
		if err != nil || shown != set.rpc.cert || k.Checks().RootCAs != set.rpc.roots || k.Checks().InsecureSkipVerify {
			t.Errorf("presents %v, %v", shown, err)
		}
	}
}

// TestKeyExchangeGroups checks that a section's groups apply to its listener and to its outgoing connections.
func TestKeyExchangeGroups(t *testing.T) {
	ca := catest.New(t, "ours")
	settings := sectionOf(ca, ca.Server())
	settings.ECDHCurves = "P-384, X25519MLKEM768"
	s := open(t, settings)
	actortest.AwaitReady(t, s.parent)
	rpc := &s.keys.newest.Load().rpc
	for _, conf := range []*tls.Config{rpcServerConfig(rpc), clientConfig(rpc), httpsConfig(rpc), grpcConfig(rpc)} {
		if !slices.Equal(conf.CurvePreferences, []tls.CurveID{tls.CurveP384, tls.X25519MLKEM768}) {
			t.Errorf("groups: %v", conf.CurvePreferences)
		}
	}
}
