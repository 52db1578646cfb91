package supervisor

import (
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
)

// newMailbox returns a mailbox for the root or one of its children.
func newMailbox(middleware ...actor.MailboxMiddleware) actor.Mailbox {
	return &drainingMailbox{Mailbox: actor.Unbounded(middleware...)()}
}

// deferredMailbox is a mailbox that accepts messages as soon as the actor's name is
// registered.
//
// The framework first registers the name, then connects the mailbox to the actor, and
// then posts Started. Without deferredMailbox, a message that arrives in between would be
// handled before Started, or would make its sender panic. Here, such a message waits
// until the actor starts.
type deferredMailbox struct {
	actor.Mailbox
	started atomic.Bool

	mu       sync.Mutex // any goroutine may send
	deferred []func()   // posts the messages that arrived before the start, in order
}

var _ actor.Mailbox = (*deferredMailbox)(nil)

// deferMessages returns a producer that wraps each mailbox of produce in a
// deferredMailbox.
func deferMessages(produce actor.MailboxProducer) actor.MailboxProducer {
	return func() actor.Mailbox { return &deferredMailbox{Mailbox: produce()} }
}

// PostUserMessage implements actor.Mailbox.
func (m *deferredMailbox) PostUserMessage(msg any) {
	if m.started.Load() {
		m.Mailbox.PostUserMessage(msg)
		return
	}
	m.deferUntilStart(func() { m.Mailbox.PostUserMessage(msg) })
}

// PostSystemMessage implements actor.Mailbox.
func (m *deferredMailbox) PostSystemMessage(msg any) {
	if _, first := msg.(*actor.Started); first || m.started.Load() {
		m.Mailbox.PostSystemMessage(msg)
		return
	}
	m.deferUntilStart(func() { m.Mailbox.PostSystemMessage(msg) })
}

// deferUntilStart keeps a message until the start, or posts it if the actor has started
// meanwhile.
func (m *deferredMailbox) deferUntilStart(post func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.started.Load() {
		post()
		return
	}
	m.deferred = append(m.deferred, post)
}

// Start implements actor.Mailbox. The framework has posted Started before it calls Start.
func (m *deferredMailbox) Start() {
	m.mu.Lock()
	for _, post := range m.deferred {
		post()
	}
	m.deferred = nil
	m.started.Store(true)
	m.mu.Unlock()
	m.Mailbox.Start()
}

// drainingMailbox turns the messages that a stopped actor has not handled into dead letters, so that requests among them fail. The
// framework would drop them, and a requester without a deadline would wait forever.
type drainingMailbox struct {
	actor.Mailbox
	actor.MessageInvoker      // the actor's context
	stopped              bool // accessed only by the goroutine that runs the mailbox
}

// RegisterHandlers implements actor.Mailbox.
func (m *drainingMailbox) RegisterHandlers(invoker actor.MessageInvoker, dispatcher actor.Dispatcher) {
	m.MessageInvoker = invoker
	m.Mailbox.RegisterHandlers(m, dispatcher)
}

// InvokeSystemMessage implements actor.MessageInvoker. An actor only ever stops in a system message.
func (m *drainingMailbox) InvokeSystemMessage(msg any) {
	m.MessageInvoker.InvokeSystemMessage(msg)
	ctx := m.MessageInvoker.(actor.Context)
	if _, registered := ctx.ActorSystem().ProcessRegistry.GetLocal(ctx.Self().Id); !registered {
		m.stopped = true
		m.PostSystemMessage(&actor.ResumeMailbox{}) // a failure has suspended it
	}
}

// InvokeUserMessage implements actor.MessageInvoker.
func (m *drainingMailbox) InvokeUserMessage(msg any) {
	if !m.stopped {
		m.MessageInvoker.InvokeUserMessage(msg)
		return
	}
	ctx := m.MessageInvoker.(actor.Context)
	ctx.ActorSystem().DeadLetter.SendUserMessage(ctx.Self(), msg)
}
