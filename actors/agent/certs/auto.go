package certs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/actorkit/work"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// The pauses between two requests for the certificate of this agent. They grow from the first to
// the second while the servers refuse.
const (
	autoRetryMin = 250 * time.Millisecond
	autoRetryMax = 30 * time.Second
)

// autoQuiet is how many failures in a row are not logged: servers that start at the same time as this agent answer a moment
// later.
const autoQuiet = 3

// autoRequest identifies one request for the certificate of this agent.
type autoRequest struct {
	tokens *messages.AgentTokens // at its start
	cancel context.CancelFunc
}

// Messages about the certificate of this client agent. They are ignored once a later request has started.
type (
	autoDue    struct{ after *autoRequest }
	autoIssued struct {
		request *autoRequest
		cert    *autoCert
		err     error
	}
)

// requestAuto asks a server for the certificate of this agent, on a goroutine. It cancels the previous request.
func (a *certsActor) requestAuto(ctx actor.Context) {
	if a.autoRequest != nil {
		a.autoRequest.cancel()
	}
	latest, cancel := context.WithCancel(a.ctx)
	r := &autoRequest{cancel: cancel, tokens: a.cfg.Tokens.Load()}
	a.autoRequest = r
	self, tasks, cfg, settings := mailbox.Self(ctx), work.Of(ctx), a.cfg, a.loads.config.AutoEncrypt
	go func() {
		ctx, cancel := context.WithTimeout(latest, issueTimeout)
		defer cancel()
		cert, err := fetchAuto(ctx, tasks, cfg, settings)
		if self.Tell(&autoIssued{r, cert, err}); err == nil {
			return
		}
		select {
		case <-r.tokens.Replaced():
			self.Tell(&autoDue{r})
		case <-latest.Done():
		}
	}()
}

func fetchAuto(ctx context.Context, tasks *work.Group, cfg Config, settings messages.AutoEncrypt) (*autoCert, error) {
	key, csr, err := RequestAuto(cfg.Keychain.datacenter, cfg.NodeName, settings)
	if err != nil {
		return nil, err
	}
	signed, err := cfg.Sign(ctx, &wire.AutoEncryptRequest{Datacenter: cfg.Keychain.datacenter, CSR: csr})
	if err != nil {
		return nil, err
	}
	if signed.IssuedCert.PrivateKeyPEM == "" { // otherwise Sign has made another key
		signed.IssuedCert.PrivateKeyPEM = secret.Text(key)
	}
	cert, err := newAutoCert(signed, rand.Float64())
	if err == nil && cfg.Keep != nil {
		tasks.Latest("saving the certificate from auto_config", func() { cfg.Keep(signed) })
	}
	return cert, err
}

// RequestAuto creates the key of a client agent, and the signing request for its certificate.
func RequestAuto(datacenter, node string, settings messages.AutoEncrypt) (key, csr string, err error) {
	names, addresses := append([]string{"localhost"}, settings.Names...), []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback}
	for _, text := range settings.Addresses {
		addresses = append(addresses, net.ParseIP(text))
	}
	return connectca.RequestForClient(datacenter, node, names, addresses)
}

// stillValid returns a certificate that this agent has from its last run, or nil if it cannot be used any more.
func stillValid(signed *wire.SignedResponse, now time.Time) *autoCert {
	cert, err := newAutoCert(signed, rand.Float64())
	if err != nil || cert.info.check(now) != nil {
		return nil
	}
	return cert
}

// autoIssued activates a new certificate, and schedules its renewal.
func (a *certsActor) autoIssued(ctx actor.Context, msg *autoIssued) {
	if msg.request != a.autoRequest {
		return
	}
	if msg.err == nil {
		msg.err = a.useAuto(msg.cert)
	}
	switch {
	case msg.err == nil:
		a.autoFailure = autoFailure{}
		a.log.Info("received this agent's certificate from the servers", zap.Time("valid_until", msg.cert.info.until))
		a.checkExpiry(ctx)
		a.scheduleAuto(ctx, msg.cert.renewAt, autoRetryMax)
		return
	case errors.Is(msg.err, wire.ErrNoServers): // gossip has not found any yet
		a.scheduleAuto(ctx, time.Time{}, autoRetryMin)
		return
	}
	now, f := time.Now(), &a.autoFailure
	*f = autoFailure{
		count: f.count + 1, since: cmp.Or(f.since, now), err: msg.err,
		hadToken: msg.request.tokens.Has(messages.TokenForAgent), usedJWT: a.cfg.First != nil,
	}
	a.reportConditions(now)
	if f.count == autoQuiet+1 {
		a.log.Error("no server has issued this agent's certificate (auto_encrypt, auto_config); retrying", zap.Error(msg.err), a.tokenAdvice(msg.err))
	}
	limit := autoRetryMax
	if a.cfg.MaxRetryDelay != nil {
		limit = min(limit, a.cfg.MaxRetryDelay())
	}
	a.scheduleAuto(ctx, time.Time{}, backoff.Delay(f.count, autoRetryMin, limit))
}

// tokenAdvice returns the remedy if the token of this agent does not suffice.
func (a *certsActor) tokenAdvice(err error) zap.Field {
	if !wire.IsDenied(err) {
		return zap.Skip()
	}
	return zap.String("remedy", fmt.Sprintf("set acl.tokens.agent to a token from `consul acl token create -node-identity=%s:%s`", a.cfg.NodeName, a.cfg.Keychain.datacenter))
}

// scheduleAuto has the next request follow at a date, and after a pause.
func (a *certsActor) scheduleAuto(ctx actor.Context, date time.Time, pause time.Duration) {
	a.autoTimer.SetDate(ctx, date, pause, &autoDue{a.autoRequest})
}
