package peering

import (
	"errors"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

// The reasons why a job ends. The peer gets the status. On FailedPrecondition, Consul's dialer immediately tries another server.
var (
	errDeposed          = status.Error(codes.FailedPrecondition, "node is not a leader anymore; cannot continue streaming")
	errReplaced         = status.Error(codes.FailedPrecondition, "another stream has replaced this one, or the peering has changed")
	errEnded            = status.Error(codes.Aborted, "peering is marked as deleted")
	errHeartbeatTimeout = status.Error(codes.Unavailable, "heartbeat timeout")
	errDuplicate        = status.Error(codes.AlreadyExists, "another dialer with the same identity is connected")
	errBusy             = status.Error(codes.FailedPrecondition, "an earlier stream of this peering is still open")

	errDeleted    = errors.New("this cluster has deleted the peering")
	errTerminated = errors.New("the peer has deleted the peering")
)

// task is what a peering needs from the leader. With the zero value, the leader waits for the peer.
type task struct {
	secret   string            // dial with it
	ended    wire.PeeringState // remove the imports
	isolated bool              // do not dial: the peering is from a snapshot of other servers
}

func taskOf(p *wire.Peering, secrets wire.SecretsStep, isolated bool) task {
	switch {
	case p.Ended():
		return task{ended: p.State}
	case isolated:
		return task{isolated: true}
	case p.Dials():
		return task{secret: secrets.ActiveStreamSecret}
	default:
		return task{}
	}
}

// unknownPeering is part of the error for a stream whose peering the acceptor does not have.
const unknownPeering = "unknown PeerID"

// admit returns the status to reject a stream with, or nil. p is nil if the peering does not exist.
func admit(p *wire.Peering, secrets wire.SecretsStep, open *wire.PeerOpen) error {
	switch {
	case p == nil:
		return status.Errorf(codes.InvalidArgument, "initial subscription for %s: %.40s", unknownPeering, open.PeerID)
	case p.Ended():
		return errEnded
	case p.Dials():
		return status.Error(codes.InvalidArgument, "expected PeerID to be empty; the wrong end of peering is being dialed")
	case !endpoint.SameSecret(secrets.ActiveStreamSecret, open.StreamSecretID) && !endpoint.SameSecret(secrets.PendingStreamSecret, open.StreamSecretID):
		return status.Error(codes.PermissionDenied, "invalid peering stream secret")
	}
	return nil
}

// event is something that happened on a peering's stream.
type event struct {
	connected, lost           bool
	heartbeat, received, sent bool
	// problem explains why the connection was lost, or why a resource was rejected.
	problem            *wire.PeeringExplanation
	resolved           bool      // no resource is rejected any longer
	imported, exported *[]string // the new lists of services
	// exportTrouble replaces the problem with exported resources if exportChanged is set.
	exportTrouble *wire.PeeringExplanation
	exportChanged bool
}

// duplicateMemory is how long a rejected duplicate dialer stays in the status. Consul's dialers retry every 64 s.
const duplicateMemory = 90 * time.Second

// newStream returns a stream's initial status. stored lists the imported services and their proxies.
func newStream(stored []string, now time.Time) wire.PeerStream {
	s := wire.PeerStream{Since: now}
	for _, name := range stored {
		s.ImportedServices = append(s.ImportedServices, strings.TrimSuffix(name, proxySuffix))
	}
	slices.Sort(s.ImportedServices)
	s.ImportedServices = slices.Compact(s.ImportedServices)
	return s
}

func (e event) applyTo(s *wire.PeerStream, now time.Time) {
	now = now.UTC()
	if e.connected || e.lost && s.Connected {
		s.Connected, s.Since = e.connected, now
	}
	if e.connected || e.lost || e.resolved || e.problem != nil {
		s.Trouble = e.problem
	}
	if e.connected || e.exportChanged {
		s.ExportTrouble = e.exportTrouble
	}
	if now.Sub(s.DuplicateSeen) > duplicateMemory {
		s.Duplicate = nil
	}
	if e.heartbeat {
		s.LastHeartbeat = &now
	}
	if e.heartbeat || e.received {
		s.LastReceive = &now
	}
	if e.sent {
		s.LastSend = &now
	}
	if e.imported != nil {
		s.ImportedServices = *e.imported
	}
	if e.exported != nil {
		s.ExportedServices = *e.exported
	}
}
