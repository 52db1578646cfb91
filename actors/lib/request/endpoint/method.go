package endpoint

import (
	"fmt"

	"github.com/actor-consul/consul/messages/wire"
)

// Read is a method that changes nothing. A is the type of its arguments, R that of
// its reply.
type Read[A, R any] struct {
	// Method is the name of the method in Consul's RPC, such as "KVS.Get".
	Method string
	Traits
	// Eval answers args from env.View. It fills in reply, which must be a zero value. The
	// reply shares values with the view and must not be changed. An error means that the
	// client has asked for something invalid or forbidden, except for ErrNotFound: the reply
	// is then valid and empty.
	Eval func(env *Env, args *A, reply *R) error
}

// Write is a method that puts a request into the log.
type Write[A, R any] struct {
	// Method is the name of the method in Consul's RPC, such as "KVS.Apply".
	Method string
	Traits
	// Type is the type of the log entry; args is its body.
	Type wire.MessageType
	// Prepare checks args against env.View and fills in the fields that the client has left
	// out. It runs on the leader. If it returns false without an error, there is nothing to
	// write, and the reply is complete.
	Prepare func(env *Env, args *A, reply *R) (propose bool, err error)
	// Result turns what the state returned for the log entry into the reply, without what the
	// caller may not read.
	Result func(env *Env, result any, reply *R) error
}

// Change is a Write whose log entry is not its arguments. E is the type of the entry.
type Change[A, E, R any] struct {
	// Method and Type are as in Write.
	Method string
	Traits
	Type wire.MessageType
	// Prepare is as in Write, and returns the body of the log entry, or nil if there is nothing to
	// write.
	Prepare func(env *Env, args *A, reply *R) (*E, error)
	// Result is as in Write. The reply is the one that Prepare has filled in.
	Result func(env *Env, result any, reply *R) error
}

// Method is a method without its types: a ReadMethod, a WriteMethod, or an operation of
// actors/lib/request/dispatch.
type Method interface {
	// Name is the name of the method in Consul's RPC.
	Name() string
	// Declared returns the method's own traits; see TraitsOf.
	Declared() Traits
	// NewArgs returns a pointer to zero arguments, to decode into.
	NewArgs() wire.Request
	// NewReply returns a pointer to a zero reply.
	NewReply() any
}

// ReadMethod is a Read without its types.
type ReadMethod interface {
	Method
	// EvalAny is Read.Eval. args and reply come from NewArgs and NewReply.
	EvalAny(env *Env, args wire.Request, reply any) error
}

// WriteMethod is a Write without its types.
type WriteMethod interface {
	Method
	// EntryType is Write.Type.
	EntryType() wire.MessageType
	// PrepareAny is Write.Prepare. It returns the body of the log entry, or nil if there is nothing
	// to write.
	PrepareAny(env *Env, args wire.Request, reply any) (entry any, err error)
	// ResultAny is Write.Result.
	ResultAny(env *Env, result, reply any) error
}

// Name implements Method.
func (r *Read[A, R]) Name() string { return r.Method }

// NewArgs implements Method.
func (r *Read[A, R]) NewArgs() wire.Request { return any(new(A)).(wire.Request) }

// NewReply implements Method.
func (r *Read[A, R]) NewReply() any { return new(R) }

// EvalAny implements ReadMethod.
func (r *Read[A, R]) EvalAny(env *Env, args wire.Request, reply any) error {
	a, out, err := typed[A, R](r.Method, args, reply)
	if err != nil {
		return err
	}
	err = r.Eval(env, a, out)
	if len(env.Watch) > 0 { // else the answer cannot be watched at all
		env.watchRights()
	}
	return env.resolved(err)
}

// Name implements Method.
func (w *Write[A, R]) Name() string { return w.Method }

// NewArgs implements Method.
func (w *Write[A, R]) NewArgs() wire.Request { return any(new(A)).(wire.Request) }

// NewReply implements Method.
func (w *Write[A, R]) NewReply() any { return new(R) }

// EntryType implements WriteMethod.
func (w *Write[A, R]) EntryType() wire.MessageType { return w.Type }

// PrepareAny implements WriteMethod.
func (w *Write[A, R]) PrepareAny(env *Env, args wire.Request, reply any) (any, error) {
	a, out, err := typed[A, R](w.Method, args, reply)
	if err != nil {
		return nil, err
	}
	propose, err := w.Prepare(env, a, out)
	if err = env.resolved(err); err != nil || !propose {
		return nil, err
	}
	return args, nil
}

// ResultAny implements WriteMethod.
func (w *Write[A, R]) ResultAny(env *Env, result, reply any) error {
	out, ok := reply.(*R)
	if !ok {
		return fmt.Errorf("%s: reply is a %T, want a %T", w.Method, reply, out)
	}
	return w.Result(env, result, out)
}

// Name implements Method.
func (c *Change[A, E, R]) Name() string { return c.Method }

// NewArgs implements Method.
func (c *Change[A, E, R]) NewArgs() wire.Request { return any(new(A)).(wire.Request) }

// NewReply implements Method.
func (c *Change[A, E, R]) NewReply() any { return new(R) }

// EntryType implements WriteMethod.
func (c *Change[A, E, R]) EntryType() wire.MessageType { return c.Type }

// PrepareAny implements WriteMethod.
func (c *Change[A, E, R]) PrepareAny(env *Env, args wire.Request, reply any) (any, error) {
	a, out, err := typed[A, R](c.Method, args, reply)
	if err != nil {
		return nil, err
	}
	entry, err := c.Prepare(env, a, out)
	if err = env.resolved(err); err != nil || entry == nil {
		return nil, err
	}
	return entry, nil
}

// ResultAny implements WriteMethod.
func (c *Change[A, E, R]) ResultAny(env *Env, result, reply any) error {
	out, ok := reply.(*R)
	if !ok {
		return fmt.Errorf("%s: reply is a %T, want a %T", c.Method, reply, out)
	}
	return c.Result(env, result, out)
}

func typed[A, R any](method string, args wire.Request, reply any) (*A, *R, error) {
	a, ok := any(args).(*A)
	if !ok {
		return nil, nil, fmt.Errorf("%s: arguments are a %T, want a %T", method, args, a)
	}
	out, ok := reply.(*R)
	if !ok {
		return nil, nil, fmt.Errorf("%s: reply is a %T, want a %T", method, reply, out)
	}
	return a, out, nil
}

// resultErr is the Result of a write without a reply. It returns the error of the state, if
// there is one.
func resultErr[R any](_ *Env, result any, _ *R) error {
	err, _ := result.(error)
	return err
}

// resultBool is the Result of a write with a bool as its reply: whether the state has applied
// the change.
func resultBool(_ *Env, result any, reply *bool) error {
	switch r := result.(type) {
	case error:
		return fmt.Errorf("raft apply failed: %w", r)
	case bool:
		*reply = r
	}
	return nil
}
