// Package certs owns the certificates of the agent: it reads them from files, checks
// them, and warns before they expire.
//
//	supervisor ──LoadCertificates──▶ certs ──set (published)──▶ Keychain
//	serverrpc, http ──Incoming, HTTPS, AuthorizeServer──▶ Keychain ◀──Outgoing── clients of port 8300
//	health ──Checks──▶ Keychain
//	http ──GetLeaf──▶ certs ──IssueLeaf────▶ the leader
//	local ──PrepareLeaf──▶  ──FollowRoots──▶ the catalog
//	                        ──Sign──▶ a server
//
// From the files, the actor creates an immutable set of crypto/tls configurations. Each
// new connection takes its configuration from the Keychain. New certificates therefore
// need no restart, and open connections continue unchanged. If anything in the files is
// invalid, the actor rejects all of them, names the file and the reason, and keeps the
// old set in force.
//
// A goroutine reads the files. When the actor restarts, it keeps the set in force and
// reads the files again with the same configuration.
//
// The actor also has the certificates with which the services of this agent identify
// themselves in the mesh: one for each service. They are in memory, and survive a restart of the
// actor. A client can wait for the next one. While a client waits, the actor renews the
// certificate in time, and as soon as the root certificate of the datacenter is replaced.
//
// With auto_encrypt or auto_config, a client agent has no certificate in files. The actor then has a server
// issue one for the agent, and renews it (auto.go). Until there is one, the agent connects to
// no server for anything else.
//
// The package signs no certificates; actors/lib/pki/agentca does that for agents, and the leader
// for services. state.go decides whether
// certificates, keys and settings fit together, and keychain.go whether a peer is a
// server.
package certs

import (
	"context"
	"crypto/x509"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/actors/lib/util/tick"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// Name is the name the actor is spawned under.
const Name = "certs"

// Purpose describes the actor to operators.
const Purpose = "TLS and leaf certificates"

// checkEvery is how often the actor checks how long the certificates are still valid.
// Each ten-second metrics interval needs at least one check.
const checkEvery = 5 * time.Second

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger   *zap.Logger        // required
	TLS      messages.TLSConfig // the settings at the start
	Keychain *Keychain          // required: receives the certificates
	Server   bool               // this agent is a server; its certificate must then be that of a server
	Peers    Peers

	Telemetry  Telemetry          // optional
	Conditions condition.Reporter // optional

	// IssueLeaf issues a certificate for a service in the mesh, with its key. It is called on
	// goroutines, may block, and returns when the context ends. Required for GetLeaf.
	IssueLeaf func(context.Context, *messages.GetLeaf) (*wire.IssuedCert, error)

	// Local holds the services on this agent, whose idle certificates stay cached for an outage. Optional.
	Local *messages.Published[messages.LocalView]

	// FollowRoots calls deliver with the ID of the active root certificate of a datacenter, and the index at which
	// it was read, now and after each change until the context ends. It does not block. Required for GetLeaf.
	FollowRoots func(ctx context.Context, datacenter string, deliver func(id string, index uint64, err error))

	// NodeName is the name of this agent, and Sign has a server issue its certificate. Sign is
	// called like IssueLeaf. Both are required for TLS.AutoEncrypt.Request.
	NodeName string
	Sign     func(context.Context, *wire.AutoEncryptRequest) (*wire.SignedResponse, error)
	// First is the certificate that the agent has already, with its key. nil: Sign is called at the start.
	First *wire.SignedResponse
	// Keep stores each certificate from Sign, with its key, for the next start. It may block; calls do not overlap. Optional.
	Keep func(*wire.SignedResponse)
	// Tokens holds the agent's tokens. When they change, a failed Sign is retried immediately. Optional.
	Tokens *messages.Published[messages.AgentTokens]
	// MaxRetryDelay lowers the limit on the backoff after a failed Sign. Optional.
	MaxRetryDelay func() time.Duration

	// Credentials holds the latest certificate, key and CAs of a secure agent. nil: the agent is not one.
	Credentials *messages.Published[enroll.Credentials]
	// Revoked reports whether a secure agent must reject a peer's certificate on port 8300. It is called on goroutines. Optional.
	Revoked func(*x509.Certificate) bool
}

// New returns the producer of a certs actor.
func New(cfg Config) actor.Producer {
	l := &loadState{config: cfg.TLS, leaves: leaves{}}
	log := cfg.Logger.Named("agent").Named("tlsutil") // as in Consul
	if cfg.First != nil {
		l.auto = stillValid(cfg.First, time.Now())
	}
	return func() actor.Actor {
		return &certsActor{cfg: cfg, log: log, loads: l, notices: newNotices(cfg.Telemetry), waiting: map[string]*meshWaiters{}}
	}
}

// loadState survives a restart of the actor.
type loadState struct {
	config  messages.TLSConfig // in force
	started int                // number of loads that were started
	applied int                // number of the newest load whose result was applied
	leaves  leaves             // the certificates of services
	auto    *autoCert          // from the servers; nil: none
}

// certsActor is the shell around the rules. All fields belong to the mailbox.
type certsActor struct {
	cfg   Config
	log   *zap.Logger
	loads *loadState

	ready   bool // Ready was sent
	notices *notices
	timer   mailbox.Timer

	ctx     context.Context // ends with this instance
	cancel  context.CancelFunc
	waiting map[string]*meshWaiters // requests for certificates of services, by datacenter

	toPrepare []*messages.PrepareLeaf // the certificate of the first one is being issued

	autoTimer   mailbox.Timer // for the next request for this agent's certificate
	autoRequest *autoRequest  // the latest one
	autoFailure autoFailure
}

var _ actor.Actor = (*certsActor)(nil)

// The messages from the actor's goroutine and from its timer.
type (
	loaded struct {
		number   int
		config   messages.TLSConfig
		asked    *messages.LoadCertificates // nil: the load at the start
		set      *set
		warnings []string // for the log
		err      error
	}
	expiryDue struct{}
)

// Receive implements actor.Actor.
func (a *certsActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.ctx, a.cancel = context.WithCancel(context.Background())
		if err := a.useManaged(); err != nil {
			a.refuse(ctx, &loaded{err: err})
			return
		}
		a.load(ctx, a.loads.config, nil)
	case *credentialrpc.ApplyCertificate:
		msg.Settle(messages.Unit{}, a.useManaged())
	case *autoIssued:
		a.autoIssued(ctx, msg)
	case *autoDue:
		if msg.after == a.autoRequest {
			a.requestAuto(ctx)
		}
	case *messages.LoadCertificates:
		a.load(ctx, msg.TLS, msg)
	case *loaded:
		a.apply(ctx, msg)
	case *messages.GetLeaf:
		a.getLeaf(ctx, msg)
	case *messages.PrepareLeaf:
		a.prepareLeaf(ctx, msg)
	case *leafPrepared:
		a.leafPrepared(ctx, msg)
	case *messages.ListLeaves:
		msg.Answer(a.loads.leaves.list(a.awaited, time.Now()))
	case *issued:
		a.leafIssued(ctx, msg)
	case *leafDue:
		if msg.instance == a {
			a.serveLeaf(ctx, msg.key)
		}
	case *rootRead:
		a.rootRead(ctx, msg)
	case *expiryDue:
		a.checkExpiry(ctx)
	case *actor.Stopping, *actor.Restarting:
		a.cancel()
		a.endWaits()
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

// load reads the files on a goroutine.
func (a *certsActor) load(ctx actor.Context, config messages.TLSConfig, asked *messages.LoadCertificates) {
	a.loads.started++
	b := bridge{self: mailbox.Self(ctx)}
	go b.load(loading{
		number: a.loads.started, config: config, asked: asked,
		rules: rules{
			server: a.cfg.Server, serverName: a.cfg.Keychain.serverName(), peers: a.cfg.Peers,
			issued: config.AutoEncrypt.Request, auto: a.loads.auto, managed: a.cfg.Credentials != nil, revoked: a.cfg.Revoked,
		},
	})
}

// apply puts the result of a load in force, unless the load failed.
func (a *certsActor) apply(ctx actor.Context, msg *loaded) {
	var files []string
	if msg.err == nil { // the certificate may have been renewed during the load
		msg.set, msg.err = msg.set.withAuto(a.loads.auto)
	}
	switch {
	case msg.err != nil:
		a.refuse(ctx, msg)
		return
	case msg.number > a.loads.applied: // otherwise a newer load has already finished
		a.loads.applied, a.loads.config = msg.number, msg.config
		files = a.publish(msg)
	}
	if msg.asked != nil {
		msg.asked.Answer(messages.CertificatesLoaded{Changed: files})
		if a.autoFailure.err != nil { // the CA file may have been corrected
			a.requestAuto(ctx)
		}
	}
	a.reportReady(ctx)
}

// publish puts a set in force and returns the files whose certificates have changed.
func (a *certsActor) publish(msg *loaded) (files []string) {
	before := a.cfg.Keychain.newest.Load()
	a.cfg.Keychain.newest.Publish(msg.set)
	switch {
	case before == nil: // the start
	case before.fingerprint == msg.set.fingerprint:
		return nil
	default:
		files = changedFiles(before.certs, msg.set.certs)
	}
	for _, w := range msg.warnings {
		a.log.Warn(w)
	}
	for _, d := range msg.set.certs {
		if d.own {
			a.log.Info("loaded a certificate", zap.String("file", d.file), zap.Strings("names", d.names), zap.Time("valid_until", d.until))
		}
	}
	return files
}

// refuse handles a failed load. The certificates in force stay. If there are none,
// the agent cannot start.
func (a *certsActor) refuse(ctx actor.Context, msg *loaded) {
	switch {
	case msg.asked != nil:
		msg.asked.Refuse(msg.err) // the requester reports the error
	case a.cfg.Keychain.newest.Load() != nil: // the actor has restarted
		a.log.Error("cannot reload the certificates; keeping the current ones", zap.Error(msg.err))
		a.reportReady(ctx)
	default:
		ctx.Request(ctx.Parent(), &messages.StartFailed{Err: msg.err})
	}
}

// reportReady tells the supervisor, once, that the actor has started.
func (a *certsActor) reportReady(ctx actor.Context) {
	if !a.ready {
		a.ready = true
		ctx.Request(ctx.Parent(), &messages.Ready{})
		switch {
		case !a.loads.config.AutoEncrypt.Request:
		case a.loads.auto == nil:
			a.requestAuto(ctx)
		default:
			a.scheduleAuto(ctx, a.loads.auto.renewAt, autoRetryMin)
		}
	}
	a.checkExpiry(ctx)
}

// checkExpiry updates the metrics and warns of certificates that expire soon.
func (a *certsActor) checkExpiry(ctx actor.Context) {
	now, s := time.Now(), a.cfg.Keychain.newest.Load()
	a.reportExpiry(s, now)
	a.reportConditions(now)
	for _, n := range a.notices.due(s.certs, now) {
		fields := []zap.Field{zap.String("file", n.file), zap.Time("valid_until", n.until)}
		if n.severity == severityExpired {
			a.log.Error(n.what()+" has expired: replace the file and reload", fields...)
		} else {
			a.log.Log(noticeLevels[n.severity], n.what()+" will expire soon: replace the file and reload", append(fields, zap.Duration("in", n.left))...)
		}
	}
	a.timer.Set(ctx, tick.Align(checkEvery), &expiryDue{})
}

func (a *certsActor) reportConditions(now time.Time) {
	a.cfg.Conditions.Set("certificates", slices.Concat(
		a.cfg.Telemetry.fileConditions(a.cfg.Keychain.newest.Load(), a.cfg.Server, now),
		a.autoFailure.conditions(a.loads.auto, now),
		a.loads.leaves.conditions(now),
	)...)
}

var noticeLevels = map[severity]zapcore.Level{severityInfo: zap.InfoLevel, severityWarning: zap.WarnLevel, severityCritical: zap.ErrorLevel}

// reportExpiry sets the expiry gauges.
func (a *certsActor) reportExpiry(s *set, now time.Time) {
	if a.cfg.Telemetry.Disabled {
		return
	}
	renewable := !a.cfg.Telemetry.ExcludeRenewable
	if s.rpc.cert != nil && (renewable || a.loads.auto == nil) {
		metric.AgentCertExpiry.Set(s.rpc.info.until.Sub(now).Truncate(time.Second).Seconds())
	}
	all := s.certs
	if r := s.source.rules; r.managed && renewable && len(r.auto.authorities) > 0 { // the first CA signs
		all = append(slices.Clip(all), infoOf(r.auto.authorities[0], "", false))
	}
	if end, ok := lastAuthorityEnd(all); ok {
		metric.AgentCAExpiry.Set(end.Sub(now).Truncate(time.Second).Seconds())
	}
	if end, ok := a.loads.leaves.firstExpiry(a.awaited); ok && renewable {
		metric.MeshLeafExpiry.Set(end.Sub(now).Truncate(time.Second).Seconds())
	} else {
		metric.MeshLeafExpiry.Withdraw()
	}
}
