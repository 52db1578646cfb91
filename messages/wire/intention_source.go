package wire

import (
	"errors"
	"fmt"
	"strings"

	"github.com/actor-consul/consul/messages/identity"
)

var errPeerHere = errors.New("cannot specify a peer here") // Consul's text

// HasPeerPrefix reports whether a name uses the peer:PEER/SERVICE notation.
func HasPeerPrefix(name string) bool { return strings.HasPrefix(name, identity.PeerPrefix) }

// IntentionSource identifies the source of an intention. The services of a cluster peer are others than
// our own of the same name.
type IntentionSource = identity.Service

// ParseIntentionSource reads the name of a service or, as peer:PEER/SERVICE, of one of a cluster peer.
func ParseIntentionSource(text string) (IntentionSource, error) {
	rest, peered := strings.CutPrefix(text, identity.PeerPrefix)
	if !peered {
		name, err := ParseServiceName(text)
		return IntentionSource{Name: name}, err
	}
	peer, service, _ := strings.Cut(rest, "/")
	if peer == "" || service == "" {
		return IntentionSource{}, fmt.Errorf("%q is missing the peer or the service; expected %sPEER/SERVICE", text, identity.PeerPrefix)
	}
	name, err := ParseServiceName(service)
	return IntentionSource{Peer: peer, Name: name}, err
}

// ParseServiceName reads the name of a service, which may begin with the default
// namespace and a slash.
func ParseServiceName(text string) (string, error) {
	parts := strings.Split(text, "/")
	switch {
	case HasPeerPrefix(text):
		return "", errPeerHere
	case len(parts) > 3:
		return "", errors.New("input can contain at most two '/'")
	case text == "" || len(parts) > 2:
		return "", fmt.Errorf("%q is not a valid service name", text)
	case len(parts) == 2 && parts[0] != identity.Default:
		return "", &identity.ForeignError{Scope: identity.Namespace, Name: parts[0]}
	}
	return parts[len(parts)-1], nil
}
