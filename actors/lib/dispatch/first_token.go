package dispatch

import (
	"crypto/subtle"
	"slices"

	"github.com/actor-consul/consul/messages/lib/secret"
)

// awaitsFirstToken reports whether this server leads a new cluster, and is about to store the caller's token.
func (a Access) awaitsFirstToken() bool {
	given, _ := a.caller.Secret()
	isGiven := func(token secret.Text) bool {
		return subtle.ConstantTimeCompare([]byte(token.Reveal()), []byte(given)) == 1
	}
	if given == "" || !slices.ContainsFunc(a.cfg.FirstTokens, isGiven) {
		return false
	}
	return a.cfg.Status.Load().Leads() && a.cfg.View().ACLBootstrapIndex() == 0 && a.TokenUnknown()
}
