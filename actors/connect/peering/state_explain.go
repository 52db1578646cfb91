package peering

import (
	"crypto/tls"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/actor-consul/consul/messages/wire"
)

// This file explains peering failures to operators.

const (
	newToken     = "Generate a new token on the peer with `consul peering generate-token`, and pass it to `consul peering establish` here."
	checkNetwork = "Check that the peer's servers are running, that they listen for gRPC over TLS on a reachable address " +
		"(addresses.grpc_tls, ports.grpc_tls), and that no firewall blocks the connection."
	checkGateways = "Check that the mesh gateways of both clusters are running and can reach each other, and that their tokens have `peering:read`."
)

// attempt is a failed attempt to reach a peer's leader.
type attempt struct {
	address string
	gateway bool // the address is a local mesh gateway's
	err     error
}

// atFollower reports whether the attempt reached a follower, which says little about why the leader is unreachable.
func (a attempt) atFollower() bool { return status.Code(a.err) == codes.FailedPrecondition }

// better returns the more informative of two attempts. The receiver may be zero.
func (a attempt) better(other attempt) attempt {
	rank := func(a attempt) int {
		switch code := status.Code(a.err); {
		case a.err == nil:
			return 0
		case a.atFollower():
			return 1
		case code == codes.Unknown || code == codes.Unavailable:
			return 2
		default:
			return 3 // the leader rejected it
		}
	}
	if rank(other) > rank(a) {
		return other
	}
	return a
}

// messageOf returns an error's message, truncated because it may come from the peer.
func messageOf(err error) string { return fmt.Sprintf("%.300s", status.Convert(err).Message()) }

func (a attempt) explain() *wire.PeeringExplanation {
	problem := func(remedy, format string, args ...any) *wire.PeeringExplanation {
		return &wire.PeeringExplanation{Reason: fmt.Sprintf(format, args...), Remedy: remedy}
	}
	switch code, text := status.Code(a.err), messageOf(a.err); {
	case errors.As(a.err, new(*tls.CertificateVerificationError)):
		return problem(newToken, "The server at %s has a certificate that does not chain to the peer's known CA roots: %s.", a.address, text)
	case code == codes.PermissionDenied:
		return problem(newToken, "The peer rejected this cluster's secret: another cluster has used a newer token, or one of the two was restored from an older snapshot.")
	case code == codes.Aborted || strings.Contains(text, unknownPeering):
		return problem("Delete it here as well with `consul peering delete`, or reconnect: "+newToken,
			"The peer no longer has this peering: it was deleted there, or the peer was restored from an older snapshot.")
	case code == codes.AlreadyExists:
		return problem("If this cluster is a copy of another one, stop it. Otherwise stop the copy, or lock it out: "+newToken,
			"The peer is connected to another cluster with this cluster's identity, and rejects this one.")
	case a.atFollower():
		return problem("If this persists, check that the peer has a leader, and that peering.enabled is set there.", "None of the peer's servers accepts the stream. The server at %s responded: %s.", a.address, text)
	case code == codes.ResourceExhausted:
		return problem("Export fewer instances under one name, or raise the request limits of the peer.", "A limit is exceeded at %s: %s.", a.address, text)
	case a.gateway:
		return problem(checkGateways, "The peer cannot be reached through the mesh gateway at %s: %s.", a.address, text)
	default:
		return problem(checkNetwork, "The peer cannot be reached at %s: %s.", a.address, text)
	}
}

// explainLoss explains why a stream that the peer had opened has ended.
func explainLoss(err error) *wire.PeeringExplanation {
	return &wire.PeeringExplanation{
		Reason: fmt.Sprintf("The connection from the peer closed (%s), and the peer has not reconnected.", messageOf(err)),
		Remedy: "The peer dials this cluster: run `consul peering read` there to see why it fails.",
	}
}

// untrusted is the error for a trust domain that a peer may not claim.
type untrusted struct{ error }

// tooLarge is the error for a resource that exceeds the message size limit.
type tooLarge struct{ error }

const shrinkService = "Register fewer instances or less metadata under that name at the exporting cluster, or stop exporting it. " +
	"Until then, the importing cluster keeps its previous version. Other services are not affected."

// explainUnsent says that an exported resource has not reached the peer's state.
func explainUnsent(id string, err error) *wire.PeeringExplanation {
	if errors.As(err, new(tooLarge)) {
		return &wire.PeeringExplanation{Reason: fmt.Sprintf("%.100q is too large to export: %s.", id, messageOf(err)), Remedy: shrinkService}
	}
	return &wire.PeeringExplanation{
		Reason: fmt.Sprintf("The peer has rejected %.100q: %s.", id, messageOf(err)),
		Remedy: "Run `consul peering read` at the peer for the remedy. Until then, the peer keeps its previous version.",
	}
}

// explainDuplicate says that a second dialer has the identity of the connected one.
func explainDuplicate(from string) *wire.PeeringExplanation {
	return &wire.PeeringExplanation{
		Reason: fmt.Sprintf("A second cluster dials with the peer's identity, from %s. This cluster rejects it, and keeps the existing connection.", from),
		Remedy: "One of the two is a copy, such as a restored snapshot: stop it. To lock it out, run `consul peering generate-token` here, " +
			"and pass the token to `consul peering establish` at the real peer.",
	}
}

// explainRejected explains why one of the peer's resources was rejected.
func explainRejected(id string, err error) *wire.PeeringExplanation {
	if errors.As(err, new(tooLarge)) {
		return &wire.PeeringExplanation{Reason: fmt.Sprintf("The peer's %.100q is too large to import: %s.", id, messageOf(err)), Remedy: shrinkService}
	}
	if errors.Is(err, errNoSpace) {
		return &wire.PeeringExplanation{
			Reason: fmt.Sprintf("This cluster has no space for the new instances of the peer's %.100q.", id),
			Remedy: "Raise limits.quotas.state_max_bytes on the servers, delete data, or export fewer services. The import then continues by itself.",
		}
	}
	if errors.As(err, new(untrusted)) {
		return &wire.PeeringExplanation{
			Reason: fmt.Sprintf("This cluster has rejected the peer's CA roots: %s.", messageOf(err)),
			Remedy: "Give each cluster its own connect.ca_config.cluster_id. If the peer has joined the mesh of another peer, delete this peering and establish it again.",
		}
	}
	return &wire.PeeringExplanation{
		Reason: fmt.Sprintf("This cluster cannot use the peer's data for %.100q: %s.", id, messageOf(err)),
		Remedy: "Correct its registration at the peer. Until then, this cluster keeps its previous version.",
	}
}
