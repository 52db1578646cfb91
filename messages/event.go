package messages

import "github.com/actor-consul/consul/messages/secret"

// EventPrefix is what Consul puts before the name of a user event in the gossip pool.
const EventPrefix = "consul:event:"

// OrderEvent is the name of the user event that makes an agent read its orders in the catalog: see wire.MaintenanceOrderType.
const OrderEvent = "_order"

// UserEvent is an event that a user fired in the datacenter. The gossip pool carries
// it as msgpack, with Consul's keys; the HTTP API shows it as JSON.
type UserEvent struct {
	ID            string // a UUID
	Name          string `codec:"n"`
	Payload       []byte `codec:"p,omitempty"`
	NodeFilter    string `codec:"nf,omitempty"` // regular expression; empty: all nodes
	ServiceFilter string `codec:"sf,omitempty"` // regular expression; the node must have a matching service
	TagFilter     string `codec:"tf,omitempty"` // regular expression; that service must have a matching tag
	Version       int    `codec:"v"`            // of this encoding
	LTime         uint64 `codec:"-"`            // Serf's Lamport time; set when the event reaches an agent
}

// EventView holds the newest user events for this agent, at one moment.
type EventView struct {
	Events []UserEvent // oldest first; read only

	// Changed is closed when a newer view is published.
	Changed <-chan struct{}
}

// FireEvent asks to spread an event in a datacenter. The event actor sets its ID,
// Version and LTime.
//
// From:  http, invoke
// Reply: UserEvent, as it was fired
type FireEvent struct {
	ToEvent
	Asked[UserEvent]
	Event      UserEvent
	Datacenter string      // empty: this agent's
	Token      secret.Text // the secret of the sender's token. The servers of another datacenter check its rights
}

// UserEventReceived reports a user event that reached this agent.
//
// From:  gossip
// Reply: none
type UserEventReceived struct {
	ToEvent
	LTime    uint64 // Serf's Lamport time
	Name     string
	Payload  []byte
	Coalesce bool
}
