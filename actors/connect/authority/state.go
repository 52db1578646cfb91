package authority

import (
	"errors"
	"fmt"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/messages/wire"
)

// settleTime is how long a root that is not cross-signed is announced before it becomes active. Proxies learn of a root within a
// second, or somewhat longer if their agent has lost its server.
const settleTime = 30 * time.Second

// primaryRoots is the latest result of a secondary's watch on the primary's roots.
type primaryRoots struct {
	roots *wire.IndexedCARoots // nil before the first response, and if err is set
	err   error
}

var errNoActiveRoot = errors.New("no active CA root found")

// active returns the active root of the primary datacenter.
func (p primaryRoots) active(name string) (*wire.CARoot, error) {
	err := p.err
	if p.roots != nil {
		if root := (&connectca.State{Roots: p.roots.Roots}).Active(); root != nil {
			return root, nil
		}
		err = errNoActiveRoot
	}
	if err == nil {
		err = wire.ErrDCNotAvailable // it has not responded yet
	}
	return nil, fmt.Errorf("read the roots of the primary datacenter %s: %w", name, err)
}

// trustedSince maps each root's ID to when this leader first saw it in the state.
type trustedSince map[string]time.Time

// update returns the map updated for the current roots.
func (t trustedSince) update(roots []*wire.CARoot, now time.Time) trustedSince {
	next := make(trustedSince, len(roots))
	for _, r := range roots {
		if next[r.ID] = t[r.ID]; next[r.ID].IsZero() {
			next[r.ID] = now
		}
	}
	return next
}

// usableAt returns when all proxies will accept a root's leaf certificates, assuming that it is announced no later than now.
func (t trustedSince) usableAt(ca *connectca.State, root *wire.CARoot, now time.Time) time.Time {
	active := ca.Active()
	switch {
	case active == nil || active.ID == root.ID || ca.HasSigned(root, now):
		return now
	case t[root.ID].IsZero():
		return now.Add(settleTime)
	}
	return t[root.ID].Add(settleTime)
}

// causeOf returns the key that deduplicates failures in the log. The errors for an unreachable datacenter differ on each attempt.
func causeOf(err error) string {
	if errors.Is(err, wire.ErrNoDCPath) || errors.Is(err, wire.ErrDCNotAvailable) {
		return wire.ErrDCNotAvailable.Error()
	}
	return err.Error()
}

// failureLine says what a failure means for services, and what to do about it.
func failureLine(ca *connectca.State, err error, throughGateways bool) string {
	line := "the mesh has no CA yet, so services get no certificates; retrying"
	if signer := ca.Signer(); signer != nil {
		line = fmt.Sprintf("cannot update the mesh CA; its certificate is valid until %s; retrying", signer.NotAfter.UTC().Format(time.DateTime+" MST"))
	}
	switch {
	case errors.Is(err, wire.ErrNoDCPath) && throughGateways:
		return line + ". Check that primary_gateways names mesh gateways of the primary datacenter, and that they are running"
	case errors.Is(err, wire.ErrNoDCPath):
		return line + ". Join the primary datacenter with `consul join -wan ADDRESS` or retry_join_wan"
	case wire.IsDenied(err):
		return line + `. The servers need a token with operator = "write" as acl.tokens.replication`
	}
	return line
}
