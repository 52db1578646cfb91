package enroll

import (
	"crypto/x509"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
)

// EphemeralTag is the gossip tag of an ephemeral node. Only the status reads it, because any agent can set it.
const EphemeralTag = "ephemeral"

// minAbsence is how long a node keeps its name after it has left or failed, at least. It covers a quick restart.
const minAbsence = 2 * time.Second

// Absences holds, by identity, when the leader first saw that a node is not running. A new leader starts with none, so that the time
// without a leader does not count. Delete a node's entry when it contacts the leader.
type Absences map[string]time.Time

// Gone records whether a node is running, and reports whether it has been absent long enough to lose its name.
func (a Absences) Gone(n *Node, view *state.View, pool *messages.PoolView, now time.Time) bool {
	member, inPool := pool.Member(n.Name)
	inPool = inPool && member.Tags["id"] == n.NodeID
	status := memberStatus(view, n.Name)
	if _, entry := view.Node(nil, n.Name); status == alive && entry.ID != "" && !identity.Equal(entry.ID, n.NodeID) {
		status = left // its predecessor has returned to gossip, and waits for the name
	}
	if status == alive || inPool && member.Status == messages.MemberAlive {
		delete(a, n.Identity)
		return false
	}
	if _, seen := a[n.Identity]; !seen {
		a[n.Identity] = now
	}
	absent := now.Sub(a[n.Identity])
	switch {
	case inPool && member.Status == messages.MemberLeft:
		return absent >= minAbsence
	case status == failed:
		return absent >= max(n.FailedTTL, minAbsence)
	default: // it may still be starting
		return absent >= max(n.FailedTTL, joinGrace)
	}
}

// Lease returns the agentca.Template.Lease for a node, which is enrolled in view. It ties an ephemeral node's certificate to its record,
// so that no record has to remain when the node is gone.
func (n *Node) Lease(view *state.View) string {
	if !n.Ephemeral() {
		return ""
	}
	return fmt.Sprintf("%d:%s", view.LastIndex(), n.Name)
}

// IsRevoked reports whether a certificate's node was removed, or its lease has ended. A server whose state is older than the
// certificate accepts the lease. It runs for each read and write on a connection, so it decodes no record.
func IsRevoked(view *state.View, cert *x509.Certificate) bool {
	identity := cert.Subject.SerialNumber
	issued, name, leased := strings.Cut(agentca.Lease(cert), ":")
	if !leased {
		return Removed.Has(view, identity)
	}
	index, _ := strconv.ParseUint(issued, 10, 64) // a damaged index is 0, which never extends the lease
	return Removed.Has(view, identity) || view.LastIndex() >= index && !strings.Contains(view.SystemMetadata(nil, Nodes.Key(name)), identity)
}
