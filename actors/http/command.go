package http

import (
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
)

// command describes a write of the API.
type command[A, R any] struct {
	write endpoint.Write[A, R]
	// args reads the arguments from the URL and the body.
	args func(*request, *A) error
	// show makes the answer from the arguments and the reply.
	show func(*A, *R) *answer
	// created returns the type and ID of a new object, for the audit log. Optional.
	created func(*R) (kind, id string)
}

// handle executes the write. It is a handler.
func (c command[A, R]) handle(r *request) (*answer, error) {
	if err := r.checkTenancy(refuseTenancy); err != nil {
		return nil, err
	}
	args, reply := new(A), new(R)
	if err := c.args(r, args); err != nil {
		return nil, err
	}
	if err := dispatch.Write(r.Context(), r.access(), c.write, args, reply); err != nil {
		return nil, err
	}
	if c.created != nil {
		r.auditCreated(c.created(reply))
	}
	return c.show(args, reply), nil
}

// answerTrue is the show of a command that answers true when it has been executed.
func answerTrue[A, R any](*A, *R) *answer { return trueAnswer }

// replyAsJSON renders a reply unchanged.
func replyAsJSON[R any](_ *request, reply *R) (*answer, error) { return jsonAnswer(reply), nil }
