package authority

import (
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// expiryConditions reports the CA certificates in use that expire soon. It also returns nextCheck, moved forward if the result
// changes before then. An intermediate is renewed after half of its lifetime, so it is reported only if that is overdue.
func expiryConditions(ca *connectca.State, now, nextCheck time.Time) (all []statusrpc.Condition, _ time.Time) {
	add := func(subject string, from, until time.Time) {
		c := statusrpc.Condition{Cause: condition.MeshCAExpiring, Subject: subject, Detail: "valid until " + condition.Date(until)}
		if !now.Before(until) {
			c.Cause = condition.MeshCAExpired
		}
		if condition.ExpiresSoon(from, until, now) {
			all = append(all, c)
		}
		for _, change := range []time.Time{condition.WarnAt(from, until), until} {
			if change.After(now) && change.Before(nextCheck) {
				nextCheck = change
			}
		}
	}
	if root := ca.Active(); root != nil {
		add("root", root.NotBefore, root.NotAfter)
		if signer := ca.Signer(); signer != nil && signer.NotAfter.Before(root.NotAfter) {
			add("intermediate", signer.NotBefore, signer.NotAfter)
		}
	}
	return all, nextCheck
}
