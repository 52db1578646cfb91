package issuer

import (
	"cmp"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/statusrpc"
)

const (
	defaultTTL     = time.Hour
	maxTTL         = 365 * 24 * time.Hour
	maxUses        = 1000 // a limited token's record lists its users
	maxDescription = 256
	// keepExpired is how long an expired token is listed, and named as such in errors.
	keepExpired = 7 * 24 * time.Hour
)

func (w *worker) createToken(cluster *enroll.Cluster, msg *credentialrpc.CreateToken) (created credentialrpc.JoinToken, err error) {
	r := &msg.Request
	switch {
	case r.TTL < 0 || r.TTL > maxTTL:
		return created, credentialrpc.Rejectf("a join token's TTL must be positive, and at most %.0fh", maxTTL.Hours())
	case r.MaxUses < 0 || r.MaxUses > maxUses:
		return created, credentialrpc.Rejectf("a join token's uses must be between 1 and %d, or 0 for no limit", maxUses)
	case len(r.Description) > maxDescription:
		return created, credentialrpc.Rejectf("a join token's description may have at most %d bytes", maxDescription)
	case r.FailedTTL < 0 || r.FailedTTL > 0 && r.Server:
		return created, credentialrpc.Rejectf("only client agents can be ephemeral, and their failed TTL must be positive")
	}
	ttl := cmp.Or(r.TTL, defaultTTL)
	if r.FailedTTL > 0 { // an ephemeral node needs its token again after each restart
		ttl = cmp.Or(r.TTL, maxTTL)
	}
	ca, err := agentca.Parse(cluster.PinnedCA())
	if err != nil {
		return created, err
	}
	own, now := w.Own.Load(), time.Now()
	content := enroll.Token{Cluster: cluster.ID, Pin: agentca.Pin(ca), Servers: w.peerAddresses(), Datacenter: own.Datacenter, Domain: own.Domain}
	token, stored := enroll.NewToken(content, credentialrpc.JoinToken{
		Server: r.Server, Description: r.Description, CreatedBy: msg.Accessor,
		Created: now, Expires: now.Add(ttl), MaxUses: r.MaxUses, FailedTTL: r.FailedTTL,
	})
	if err := w.write(enroll.Tokens.Put(token.ID, stored)); err != nil {
		return created, err
	}
	w.log.Info("created a join token", zap.String("join_token_id", token.ID), zap.Bool("server", r.Server), zap.String("accessor_id", msg.Accessor))
	created = stored.JoinToken
	created.Token = token.Encode()
	return created, nil
}

func (w *worker) revokeToken(id string) error {
	if !enroll.Tokens.Has(w.View(), id) {
		return credentialrpc.Rejectf("no join token has that ID; `consul join-token list` shows the IDs")
	}
	err := w.write(enroll.Tokens.Delete(id))
	if err == nil {
		w.log.Info("revoked a join token", zap.String("join_token_id", id))
	}
	return err
}

// maintainTokens deletes the tokens that expired long ago, and reports the tokens that need a replacement.
func (w *worker) maintainTokens(cluster *enroll.Cluster, nodes []*enroll.Node) error {
	tokens, err := enroll.Tokens.All(w.View())
	var outdated []statusrpc.Condition
	for _, t := range tokens {
		if reason := cluster.Outdated(t, nodes, time.Now()); reason != "" {
			outdated = append(outdated, statusrpc.Condition{Cause: condition.JoinTokenOutdated, Subject: t.ID, Detail: reason})
		} else if err == nil && time.Since(t.Expires) > keepExpired {
			err = w.write(enroll.Tokens.Delete(t.ID))
		}
	}
	w.Conditions.Set("join-tokens", outdated...)
	return err
}
