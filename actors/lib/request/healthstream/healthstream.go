// Package healthstream turns the health of many services into one sequence of events: a snapshot, and then the instances that change.
//
//	http ──Open, Next──▶ Stream ──▶ history ──▶ this agent's state or replica
//	                            ──▶ queries ──▶ one blocking query per service, if the agent has neither
//
// A stream has no queue. It remembers the immutable version of the instances that its client has, and sends the difference to the
// latest version. A client that reads slowly therefore skips intermediate states.
//
// Each event's ID contains a checksum of the client's copy after that event. A stream resumes only from a version that has the same
// checksum, so a restore, another agent or another token can cause a new snapshot, but not a wrong copy.
//
// The package is not an actor. A stream runs on its caller's goroutine.
package healthstream

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/messages/wire"
)

// Hub holds what the streams of an agent share. It is safe for concurrent use.
type Hub struct {
	invoker    *dispatch.Invoker
	datacenter string
	history    history
	queries    *fair.Pool
}

// NewHub returns the Hub of an agent in a datacenter.
func NewHub(invoker *dispatch.Invoker, datacenter string) *Hub {
	return &Hub{invoker: invoker, datacenter: datacenter, history: history{limit: maxHistoryBytes}, queries: fair.NewPool(maxQueries)}
}

// Request describes a stream.
type Request struct {
	Datacenter string   // required
	Services   []string // empty: all
	Health     wire.HealthFilterType
	Filter     string
	Resume     *ID // of the last event that the client has applied; nil: start with a snapshot

	// Encode returns an instance as the client receives it, on one line. It must not modify the instance. Required.
	Encode func(wire.CheckServiceNode) ([]byte, error)
}

// The types of events.
const (
	Reset  = "reset"  // the client empties its copy, and a snapshot follows
	Upsert = "upsert" // adds or replaces an instance
	Remove = "remove" // removes the instance with a Key
	Sync   = "sync"   // the copy is complete; the data is a Status
)

// Event is one step from the client's copy to the current state.
type Event struct {
	Type string
	ID   ID
	Data []byte // JSON
}

// Key identifies an instance.
type Key struct{ Service, Node, ServiceID string }

func keyOf(n *wire.CheckServiceNode) Key { return Key{n.Service.Service, n.Node.Node, n.Service.ID} }

// Status describes the source of a complete copy.
type Status struct {
	Stale     bool `json:",omitempty"` // the source has lost contact with the leader
	Forwarded bool `json:",omitempty"` // the source is blocking queries to the servers
}

// ID identifies the contents of a client's copy.
type ID struct {
	Index    uint64 // a hint for finding the version that the copy was made from
	Checksum uint64 // the sum of the hashes of its encoded instances
}

// String returns the form that ParseID accepts.
func (id ID) String() string { return fmt.Sprintf("%d-%x", id.Index, id.Checksum) }

// ParseID parses an event ID.
func ParseID(text string) (ID, error) {
	first, second, _ := strings.Cut(text, "-")
	index, indexErr := strconv.ParseUint(first, 10, 64)
	checksum, checksumErr := strconv.ParseUint(second, 16, 64)
	if indexErr != nil || checksumErr != nil {
		return ID{}, fmt.Errorf("invalid event ID %q: send the id of the last event, such as 42-9f86d081884c7d65, or omit it to get a snapshot", text)
	}
	return ID{index, checksum}, nil
}

// ErrTooSlow ends a stream whose client keeps an outdated version in memory.
var ErrTooSlow = errors.New("the client reads more slowly than the catalog changes; reconnect, and read faster or select fewer services")
