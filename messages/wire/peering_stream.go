package wire

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// The gRPC messages between the leaders of two peered clusters, in Consul's format.

// The service for cluster peers, and its methods.
const (
	PeerStreamService  = "hashicorp.consul.internal.peerstream.PeerStreamService"
	PeerStreamMethod   = "StreamResources"
	PeerExchangeMethod = "ExchangeSecret"
)

// The kinds of resources that a cluster sends to its peer.
const (
	PeerServiceURL   = "type.googleapis.com/hashicorp.consul.internal.peerstream.ExportedService"
	PeerListURL      = "type.googleapis.com/hashicorp.consul.internal.peerstream.ExportedServiceList"
	PeerBundleURL    = "type.googleapis.com/hashicorp.consul.internal.peering.PeeringTrustBundle"
	PeerAddressesURL = "type.googleapis.com/hashicorp.consul.internal.peering.PeeringServerAddresses"
)

// PeerUpsert is the only operation on a resource: it replaces what the receiver has.
const PeerUpsert = 1

// PeerMessage is a message of the stream. One of its fields is set.
type PeerMessage struct {
	Open       *PeerOpen
	Request    *PeerRequest
	Response   *PeerResponse
	Terminated *struct{} // the sender has deleted the peering
	Heartbeat  *PeerHeartbeat
}

// MaxPeerMessage is the size of the largest message of an authenticated peer, in bytes; as at Consul's acceptors.
const MaxPeerMessage = 50 << 20

// PeerHeartbeat shows that the sender is alive.
type PeerHeartbeat struct {
	MaxMessage int // the size of the largest message that the sender accepts; 0 from Consul
}

// PeerMessageSkipped is the error for a message that was too large to read. The stream continues with the next message.
type PeerMessageSkipped struct {
	Head        []byte // the start of the message
	Size, Limit int64
}

// Error implements error.
func (e *PeerMessageSkipped) Error() string {
	return fmt.Sprintf("it has %d bytes, but the importing cluster accepts at most %d", e.Size, e.Limit)
}

// Response returns the message as a withheld resource, with the fields that precede the content. It returns nil for any other message.
func (e *PeerMessageSkipped) Response() *PeerResponse {
	const responseField = 3
	number, kind, tag := protowire.ConsumeTag(e.Head)
	if tag < 0 || number != responseField || kind != protowire.BytesType {
		return nil
	}
	_, length := protowire.ConsumeVarint(e.Head[tag:])
	if length < 0 {
		return nil
	}
	r := new(PeerResponse)
	_ = PeerMessageFormat[responseField].Message.Unmarshal(e.Head[tag+length:], r) // it stops at the truncated field
	r.Withheld = e.Error()
	return r
}

// PeerOpen is the first message of the dialer.
type PeerOpen struct {
	PeerID         string // the ID of the peering at the acceptor
	StreamSecretID string `secret:"text"`
	Remote         *PeerRemote
}

// PeerRequest subscribes to a resource type or, with a nonce, ACKs or NACKs a PeerResponse.
type PeerRequest struct {
	PeerID        string
	ResponseNonce string
	ResourceURL   string
	Error         *PeerError // why the resource was rejected
}

// PeerError is a gRPC status.
type PeerError struct {
	Code    uint32
	Message string
}

// PeerResponse carries a resource.
type PeerResponse struct {
	Nonce       string
	ResourceURL string
	ResourceID  string
	Resource    PeerResource
	Operation   int
	Withheld    string // why the content is missing; Consul does not have this field
}

// PeerResource is an encoded resource with its kind.
type PeerResource struct {
	TypeURL string
	Value   []byte
}

// PeerInstances is the resource with the instances of a service.
type PeerInstances struct{ Nodes CheckServiceNodes }

// PeerTexts is a list of strings: the exported service names, or the server addresses. The response to PeerExchangeMethod has the
// same format, with the stream secret as its only element.
type PeerTexts struct{ Texts []string }

// The formats of the types above, and of PeeringSecretRequest. Fields from 1000 on are extensions, which Consul ignores.
var (
	PeerMessageFormat = ProtoMessage{
		1: {Name: "Open", Message: ProtoMessage{1: {Name: "PeerID"}, 2: {Name: "StreamSecretID"}, 3: {Name: "Remote", Message: peeringRemote}}},
		2: {Name: "Request", Message: ProtoMessage{
			1: {Name: "PeerID"}, 2: {Name: "ResponseNonce"}, 3: {Name: "ResourceURL"},
			5: {Name: "Error", Message: ProtoMessage{1: {Name: "Code"}, 2: {Name: "Message"}}},
		}},
		3: {Name: "Response", Message: ProtoMessage{
			1: {Name: "Nonce"}, 2: {Name: "ResourceURL"}, 3: {Name: "ResourceID"},
			4: {Name: "Resource", Message: ProtoMessage{1: {Name: "TypeURL"}, 2: {Name: "Value"}}}, 5: {Name: "Operation"},
			1000: {Name: "Withheld"},
		}},
		4: {Name: "Terminated"},
		5: {Name: "Heartbeat", Message: ProtoMessage{1000: {Name: "MaxMessage"}}},
	}
	PeerInstancesFormat = ProtoMessage{1: {Name: "Nodes", Message: ProtoMessage{
		1: {Name: "Node", Message: peerNode}, 2: {Name: "Service", Message: peerService}, 3: {Name: "Checks", Message: peerCheck},
	}}}
	PeerTextsFormat  = ProtoMessage{1: {Name: "Texts"}}
	PeerSecretFormat = ProtoMessage{1: {Name: "PeerID"}, 2: {Name: "EstablishmentSecret"}}
)

// The fields of an instance that are sent to a peer. The others matter only in its own cluster.
var (
	peerNode = ProtoMessage{
		1: {Name: "ID"}, 2: {Name: "Node"}, 3: {Name: "Address"}, 4: {Name: "Datacenter"}, 5: {Name: "TaggedAddresses"}, 6: {Name: "Meta"},
		10: {Name: "Locality", Message: peeringLocality},
	}
	peerService = ProtoMessage{
		1: {Name: "Kind"}, 2: {Name: "ID"}, 3: {Name: "Service"}, 4: {Name: "Tags"}, 5: {Name: "Address"}, 6: {Name: "Meta"}, 7: {Name: "Port"},
		8: {Name: "Weights", Message: ProtoMessage{1: {Name: "Passing"}, 2: {Name: "Warning"}}}, 9: {Name: "EnableTagOverride"},
		11: {Name: "Proxy", Message: ProtoMessage{1: {Name: "DestinationServiceName"}, 2: {Name: "DestinationServiceID"}}},
		12: {Name: "Connect", Message: ProtoMessage{
			4: {Name: "PeerMeta", Message: ProtoMessage{1: {Name: "SNI"}, 2: {Name: "SpiffeID"}, 3: {Name: "Protocol"}}},
		}},
		15: {Name: "TaggedAddresses", Message: ProtoMessage{1: {Name: "Address"}, 2: {Name: "Port"}}},
		16: peerTenancy, 17: {Name: "SocketPath"}, 19: {Name: "Locality", Message: peeringLocality},
	}
	peerCheck = ProtoMessage{1: {Name: "Node"}, 2: {Name: "CheckID"}, 3: {Name: "Name"}, 4: {Name: "Status"}, 7: {Name: "ServiceID"}, 8: {Name: "ServiceName"}, 13: peerTenancy}
)
