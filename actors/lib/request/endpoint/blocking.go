package endpoint

import (
	"errors"

	"github.com/actor-consul/consul/messages/wire"
)

// ErrNotFound is returned by the read of a single object that does not exist. The reply is
// valid and empty. A blocking query is not answered again while the object is still missing.
var ErrNotFound = errors.New("not found")

// Blocking decides when a blocking query is answered. Each query has its own. The zero value
// is for a query that does not block.
//
//	b := Blocking{Min: opts.MinQueryIndex}
//	for {
//		view := current(); ws := memdb.NewWatchSet(); ws.Add(view.Abandoned())
//		env := &Env{View: view, Watch: ws}
//		err := read.Eval(env, args, reply)
//		if done, err := b.Done(env.ChangedAt(reply.Meta().Index), err); done { return err }
//		wait until ws fires, the time is up, or the client disconnects
//	}
type Blocking struct {
	// Min is the index that the client has seen; 0 does not block.
	Min uint64

	missing bool // the last evaluation returned ErrNotFound
}

// Done reports whether the client gets its answer now. index is that of the last write that has changed the reply, and
// err is the error of the evaluation. Done also returns the error for the client. That is err, but nil for ErrNotFound,
// with which the reply is valid.
func (b *Blocking) Done(index uint64, err error) (bool, error) {
	missing := errors.Is(err, ErrNotFound)
	if err != nil && !missing {
		return true, err
	}
	if b.Min > 0 && missing && b.missing && index > b.Min {
		b.Min = index // still missing: another change has moved the index
	}
	b.missing = missing
	return b.Min == 0 || max(index, 1) > b.Min, nil
}

// unmodified reports whether the client already has the result and accepts a response without
// it. It sets NotModified accordingly.
func unmodified(o *wire.QueryOptions, m *wire.QueryMeta) bool {
	m.NotModified = o.AllowNotModifiedResponse && o.MinQueryIndex > 0 && o.MinQueryIndex == m.Index
	return m.NotModified
}
