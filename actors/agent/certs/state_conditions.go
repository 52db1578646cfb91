package certs

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// autoGrace is how long requests for the agent's certificate may fail before that is reported, unless the token was denied.
	// Servers may still be starting, and other actors report network faults more precisely.
	autoGrace = 7 * time.Second
	// leafFailureShown is how long a failed renewal counts if no client requests the certificate again.
	leafFailureShown = leafRetry + time.Minute
)

// fileConditions reports the certificate files that have expired, or reached the warning threshold.
func (t Telemetry) fileConditions(s *set, server bool, now time.Time) (all []statusrpc.Condition) {
	add := func(d *certInfo, expiring, expired statusrpc.Cause) {
		switch severity := t.severityOf(d, now); {
		case severity == severityExpired:
			all = append(all, statusrpc.Condition{Cause: expired, Subject: d.file, Detail: "expired on " + condition.Date(d.until), Since: d.until})
		case severity >= severityWarning:
			all = append(all, statusrpc.Condition{Cause: expiring, Subject: d.file, Detail: "valid until " + condition.Date(d.until)})
		}
	}
	for _, d := range s.certs {
		switch {
		case !d.own:
		case !d.cert.Equal(s.rpc.info.cert):
			add(&d, condition.APICertificateExpiring, condition.APICertificateExpired)
		case server:
			add(&d, condition.CertificateExpiring, condition.CertificateExpired)
		default:
			add(&d, condition.ClientCertificateExpiring, condition.ClientCertificateExpired)
		}
	}
	if ca, ok := s.rpc.neededCA(); ok {
		add(&ca, condition.AgentCAExpiring, condition.AgentCAExpired)
	}
	return all
}

// neededCA returns the CA certificate whose expiry breaks a section's connections: the issuer of its certificate, or else the last
// to expire. A bundle may also contain retired CAs.
func (sec *section) neededCA() (ca certInfo, ok bool) {
	issuers := slices.DeleteFunc(slices.Clone(sec.cas), func(d certInfo) bool {
		return sec.cert == nil || !bytes.Equal(d.cert.RawSubject, sec.info.cert.RawIssuer)
	})
	if len(issuers) == 0 {
		issuers = sec.cas
	}
	if len(issuers) == 0 {
		return ca, false
	}
	return slices.MaxFunc(issuers, func(a, b certInfo) int { return a.until.Compare(b.until) }), true
}

// autoFailure describes the consecutive failed requests for the agent's certificate.
type autoFailure struct {
	count    int
	since    time.Time
	err      error // of the last request
	hadToken bool  // acl.tokens.agent was set for it
	usedJWT  bool  // auto_config falls back to its JWT, so the last error is not about the token
}

// conditions reports the failure. current is the certificate in use, or nil.
func (f autoFailure) conditions(current *autoCert, now time.Time) []statusrpc.Condition {
	if f.err == nil {
		return nil
	}
	symptom := statusrpc.Condition{Cause: condition.NoCertificate}
	if current != nil && now.Before(current.info.until) {
		symptom = statusrpc.Condition{Cause: condition.CertificateRenewalFailing, Detail: "valid until " + condition.Date(current.info.until) + "; "}
	}
	token := statusrpc.Condition{Cause: condition.AgentTokenDenied, Detail: "the servers deny a certificate because acl.tokens.agent "}
	switch denied := wire.IsDenied(f.err) && !f.usedJWT; {
	case !denied && (now.Sub(f.since) < autoGrace || f.leaderless()):
		return nil
	case !denied:
		symptom.Detail += "see the agent's log" // the error differs by server and connection
		return []statusrpc.Condition{symptom}
	case !f.hadToken:
		token.Cause, token.Detail = condition.AgentTokenMissing, token.Detail+"is not set"
	case errors.Is(f.err, wire.ErrACLNotFound):
		token.Detail += "does not exist or has expired"
	default:
		token.Detail += "lacks node:write on this node"
	}
	symptom.Detail += token.Detail
	return []statusrpc.Condition{token, symptom}
}

// leaderless reports whether a server has responded that it has no leader, which is not this agent's problem.
func (f autoFailure) leaderless() bool {
	response, ok := errors.AsType[wire.RemoteError](f.err)
	return ok && errors.Is(response, wire.ErrNoLeader)
}

// conditions reports the service certificates whose renewal has recently failed.
func (l leaves) conditions(now time.Time) (all []statusrpc.Condition) {
	for key, have := range l {
		if now.Sub(have.failedAt) > leafFailureShown {
			continue
		}
		c := statusrpc.Condition{Cause: condition.LeafRenewalFailing, Service: key.service, Detail: "valid until " + condition.Date(have.cert.ValidBefore)}
		if now.After(have.cert.ValidBefore) {
			c.Cause = condition.LeafExpired
		}
		all = append(all, c)
	}
	return all
}
