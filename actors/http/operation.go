package http

import (
	"errors"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// operation describes a request that an actor carries out, such as a leadership transfer. It is
// neither a read of the state nor a log entry.
type operation[A, R any] struct {
	do *dispatch.Operation[A, R]
	// args reads the arguments from the URL and the body, except the options of a read.
	args func(*request, *A) error
	// show makes the answer from the reply.
	show func(*request, *R) (*answer, error)

	metaOfErrors bool // errors have the headers of a read, as in Consul here
	// withoutLeader lets this server answer from its own state if there is no leader.
	withoutLeader bool
}

// handle executes the operation. It is a handler.
func (o operation[A, R]) handle(r *request) (*answer, error) {
	args := new(A)
	read, isRead := any(args).(wire.Read)
	if isRead {
		if err := r.options(read.Options()); err != nil {
			return nil, err
		}
	}
	if err := o.args(r, args); err != nil {
		return nil, err
	}
	reply := new(R)
	err := dispatch.Do(r.Context(), r.access(), o.do, args, reply)
	if isRead && o.withoutLeader && errors.Is(err, messages.ErrNoLeader) && r.api.cfg.Facts.Server {
		read.Options().AllowStale = true
		err = dispatch.Do(r.Context(), r.access(), o.do, args, reply)
	}
	if err != nil {
		if o.metaOfErrors {
			setMeta(r.out.Header(), new(wire.QueryMeta), "")
		}
		return nil, err
	}
	return o.show(r, reply)
}
