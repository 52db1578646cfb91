package ask

import "github.com/asynkron/protoactor-go/actor"

// An Address reaches an actor that handles the messages of protocol P, such as messages.Raft. Any goroutine may use it. The zero
// value reaches no actor.
type Address[P any] struct {
	root   *actor.RootContext
	pid    *actor.PID
	header map[string]string // names the sender, if it is known; never modified
}

// Own is an actor's address for its own goroutines, whose messages belong to no protocol.
type Own = Address[any]

// senderKey is the header that holds the ID of the sender's PID. Unlike an envelope's Sender, it causes no reply to a dead letter.
const senderKey = "sender"

// At returns the address of pid. The caller must know that the actor handles P.
func At[P any](sys *actor.ActorSystem, pid *actor.PID) Address[P] {
	return Address[P]{root: sys.Root, pid: pid}
}

// From returns an address whose messages a trace attributes to sender.
func (a Address[P]) From(sender *actor.PID) Address[P] {
	a.header = map[string]string{senderKey: sender.Id}
	return a
}

// Unchecked returns the address with another protocol. It is for the supervisor, for an actor's own address, and for tests.
func (a Address[P]) Unchecked[Q any]() Address[Q] { return Address[Q](a) }

// Sender returns the ID of the PID that sent an actor's current message, or "" if it is unknown.
func Sender(ctx actor.Context) string {
	if sender := ctx.Sender(); sender != nil {
		return sender.Id
	}
	if header := ctx.MessageHeader(); header != nil {
		return header.Get(senderKey)
	}
	return ""
}

// Exists reports whether the agent has the actor. It need not be running.
func (a Address[P]) Exists() bool { return a.pid != nil }

// Name returns the actor's name.
func (a Address[P]) Name() string { return nameOf(a.pid) }

// PID returns the actor's PID, for the supervisor and for tests.
func (a Address[P]) PID() *actor.PID { return a.pid }

// Handles reports whether the actor exists, and msg belongs to its protocol.
func (a Address[P]) Handles(msg any) bool {
	_, ok := msg.(P)
	return ok && a.Exists()
}

// Tell sends a message without waiting for a reply. It never blocks.
func (a Address[P]) Tell(msg P) { a.send(msg) }

// Request sends a message to which the receiver replies with a message. If the receiver is not running, the actor of ctx gets an
// actor.DeadLetterResponse.
func (a Address[P]) Request(ctx actor.Context, msg P) { ctx.Request(a.pid, msg) }

func (a Address[P]) send(msg any) {
	if a.header != nil {
		msg = &actor.MessageEnvelope{Header: a.header, Message: msg}
	}
	if a.Exists() {
		a.root.Send(a.pid, msg)
	}
}

// Receiver is an Address of any protocol.
type Receiver interface {
	Name() string
	Handles(msg any) bool
	send(msg any)
}

// Subscribers are the candidates for an actor's events of type E. The markers of an event decide which of them receive it.
type Subscribers[E any] []Receiver

// Tell sends an event to each actor that handles it. It never blocks.
func (s Subscribers[E]) Tell(event E) {
	for _, r := range s {
		if r.Handles(event) {
			r.send(event)
		}
	}
}
