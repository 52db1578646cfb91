package wire

import (
	"time"

	"github.com/hashicorp/consul/api"
)

// The messages in log entries of peerings, with the fields that a server stores.
var (
	peeringTime     = ProtoMessage{1: {Name: "Seconds"}, 2: {Name: "Nanos"}}
	peeringLocality = ProtoMessage{1: {Name: "Region"}, 2: {Name: "Zone"}}
	peeringRemote   = ProtoMessage{1: {Name: "Partition"}, 2: {Name: "Datacenter"}, 3: {Name: "Locality", Message: peeringLocality}}

	// PeeringMessage is a peering: a cluster whose services this one can reach.
	PeeringMessage = ProtoMessage{
		1: {Name: "ID"}, 2: {Name: "Name"}, 3: {Name: "Partition"}, 4: {Name: "DeletedAt", Message: peeringTime}, 5: {Name: "Meta", Pairs: true},
		6: {Name: "State"}, 7: {Name: "PeerID"}, 8: {Name: "PeerCAPems", List: true}, 9: {Name: "PeerServerName"}, 10: {Name: "PeerServerAddresses", List: true},
		11: {Name: "CreateIndex"}, 12: {Name: "ModifyIndex"},
		17: {Name: "Remote", Message: peeringRemote},
		18: {Name: "ManualServerAddresses", List: true},
	}
	// PeeringSecretsMessage changes the secrets with which the two clusters know each other.
	PeeringSecretsMessage = ProtoMessage{
		1: {Name: "PeerID"},
		2: {Name: "GenerateToken", Message: ProtoMessage{1: {Name: "EstablishmentSecret"}}},
		3: {Name: "ExchangeSecret", Message: ProtoMessage{1: {Name: "EstablishmentSecret"}, 2: {Name: "PendingStreamSecret"}}},
		4: {Name: "PromotePending", Message: ProtoMessage{1: {Name: "ActiveStreamSecret"}}},
		5: {Name: "Establish", Message: ProtoMessage{1: {Name: "ActiveStreamSecret"}}},
	}
	// StoredSecretsMessage has the secrets of a peering, in a snapshot.
	StoredSecretsMessage = ProtoMessage{
		1: {Name: "PeerID"}, 2: {Name: "Establishment", Message: ProtoMessage{1: {Name: "SecretID"}}},
		3: {Name: "Stream", Message: ProtoMessage{1: {Name: "ActiveSecretID"}, 2: {Name: "PendingSecretID"}}},
	}
	// PeeringWriteMessage is a log entry of type PeeringWriteType.
	PeeringWriteMessage = ProtoMessage{1: {Name: "Peering", Message: PeeringMessage}, 2: {Name: "SecretsRequest", Message: PeeringSecretsMessage}}
	// TrustBundleMessage has the certificates of a peer.
	TrustBundleMessage = ProtoMessage{
		1: {Name: "TrustDomain"}, 2: {Name: "PeerName"}, 3: {Name: "Partition"}, 4: {Name: "RootPEMs", List: true}, 5: {Name: "ExportedPartition"},
		6: {Name: "CreateIndex"}, 7: {Name: "ModifyIndex"},
	}
	// TrustBundleWriteMessage is a log entry of type PeeringTrustBundleWriteType.
	TrustBundleWriteMessage = ProtoMessage{1: {Name: "PeeringTrustBundle", Message: TrustBundleMessage}}
	// PeeringNameMessage names a peering that is deleted or has ended: by its name or ID.
	PeeringNameMessage = ProtoMessage{1: {Name: "Name"}}
)

// PeeringRecords has the messages in the snapshot records of peerings.
var PeeringRecords = map[MessageType]ProtoMessage{
	PeeringWriteType:            PeeringMessage,
	PeeringTrustBundleWriteType: TrustBundleMessage,
	PeeringSecretsWriteType:     StoredSecretsMessage,
}

// PeeringState is the state of a peering.
type PeeringState int64

// The states of peerings. PeeringActive and PeeringFailing are never stored: only the leader knows them.
const (
	PeeringPending PeeringState = iota + 1
	PeeringEstablishing
	PeeringActive
	PeeringFailing
	PeeringDeleting
	PeeringTerminated
)

// PeeringStates has the names of the states, by their numbers.
var PeeringStates = []api.PeeringState{"UNDEFINED", "PENDING", "ESTABLISHING", "ACTIVE", "FAILING", "DELETING", "TERMINATED"}

// Shown returns the name of the state.
func (s PeeringState) Shown() api.PeeringState {
	if s < 0 || int(s) >= len(PeeringStates) {
		s = 0
	}
	return PeeringStates[s]
}

// Peering is a PeeringMessage. One of the two clusters, the acceptor, has made a token; the other one, the dialer, connects with it.
type Peering struct {
	ID        string
	Name      string // of the peer, in this cluster
	Partition string
	DeletedAt *Timestamp
	Meta      map[string]string
	State     PeeringState // 0 in a write: it stays as it is
	Remote    *PeerRemote

	PeerCAPems []string // the authorities of the peer

	// Only the dialer has these.
	PeerID                string // the ID of the peering at the acceptor
	PeerServerName        string
	PeerServerAddresses   []string // the acceptor keeps them up to date
	ManualServerAddresses []string // they are dialed instead

	RaftIndex
}

// Ended reports whether one of the two clusters has deleted the peering.
func (p *Peering) Ended() bool { return p.State == PeeringDeleting || p.State == PeeringTerminated }

// Dials reports whether this cluster is the dialer.
func (p *Peering) Dials() bool { return len(p.Addresses()) > 0 }

// Addresses returns where the dialer connects to.
func (p *Peering) Addresses() []string {
	if len(p.ManualServerAddresses) > 0 {
		return p.ManualServerAddresses
	}
	return p.PeerServerAddresses
}

// Shown returns the peering as the HTTP API has it.
func (p *Peering) Shown() *api.Peering {
	shown := &api.Peering{
		ID: p.ID, Name: p.Name, Meta: p.Meta, State: p.State.Shown(), PeerID: p.PeerID, PeerCAPems: p.PeerCAPems,
		PeerServerName: p.PeerServerName, PeerServerAddresses: p.PeerServerAddresses, CreateIndex: p.CreateIndex, ModifyIndex: p.ModifyIndex,
	}
	if r := p.Remote; r != nil {
		shown.Remote = api.PeeringRemoteInfo{Partition: r.Partition, Datacenter: r.Datacenter, Locality: (*api.Locality)(r.Locality)}
	}
	if at := p.DeletedAt; at != nil {
		t := time.Unix(at.Seconds, at.Nanos).UTC()
		shown.DeletedAt = &t
	}
	return shown
}

// Timestamp is a time in protobuf.
type Timestamp struct{ Seconds, Nanos int64 }

// TimestampOf returns a time as a Timestamp.
func TimestampOf(t time.Time) *Timestamp { return &Timestamp{t.Unix(), int64(t.Nanosecond())} }

// PeerRemote says where a peer is.
type PeerRemote struct {
	Partition  string
	Datacenter string
	Locality   *Locality
}

// PeeringWrite is a PeeringWriteMessage.
type PeeringWrite struct {
	Peering        *Peering
	SecretsRequest *SecretsWrite
}

// SecretsWrite is a PeeringSecretsMessage. One of the steps is set.
type SecretsWrite struct {
	PeerID string // the ID of the peering in this cluster

	GenerateToken, ExchangeSecret, PromotePending *SecretsStep // at the acceptor, in this order
	Establish                                     *SecretsStep // at the dialer
}

// SecretsStep has the secrets of which a step needs some.
type SecretsStep struct {
	EstablishmentSecret string `secret:"text"` // in a token; it works once
	PendingStreamSecret string `secret:"text"` // the dialer has got it for the token, and not used it yet
	ActiveStreamSecret  string `secret:"text"`
}

// TrustBundle is a TrustBundleMessage: the authorities of the mesh of a peer.
type TrustBundle struct {
	TrustDomain       string
	PeerName          string
	Partition         string
	RootPEMs          []string
	ExportedPartition string
	RaftIndex
}

// PeeringToken is what the dialer must know. It is passed on as JSON in base64.
type PeeringToken struct {
	CA                    []string
	ManualServerAddresses []string
	ServerAddresses       []string
	ServerName            string
	PeerID                string
	EstablishmentSecret   string `secret:"text"`
	Remote                PeerRemote
}
