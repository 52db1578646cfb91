package catalog

import (
	"fmt"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Replay executes a change from a server of an earlier release, which sends requests instead of rows. That server has accepted
// the request, so Replay skips its conditions, and returns an error if the copy rejects it.
func (r *Replica) Replay(index uint64, request []byte) error {
	t, body, err := wire.Split(request)
	if err != nil {
		return err
	}
	e := &entry{to: r.store, index: index, now: time.Now()}
	switch t {
	case wire.RegisterRequestType:
		var req wire.RegisterRequest
		if err := wire.Decode(body, MaxEntry, &req); err != nil {
			return err
		}
		if needed, err := r.needs(index, req.Node, req.ID); !needed {
			return err
		}
		_, err = e.register(&req)
	case wire.DeregisterRequestType:
		var req wire.DeregisterRequest
		if err := wire.Decode(body, MaxEntry, &req); err != nil || !r.lacks(index, req.Node) {
			return err
		}
		_, err = e.deregister(&req)
	case wire.TxnRequestType:
		err = r.replayTxn(e, body)
	default:
		err = fmt.Errorf("unexpected change of type %s", t)
	}
	return err
}

func (r *Replica) replayTxn(e *entry, body []byte) error {
	var req wire.TxnRequest
	if err := wire.Decode(body, MaxEntry, &req); err != nil {
		return err
	}
	var ops wire.TxnOps
	for _, op := range req.Ops {
		if !makeUnconditional(op) {
			continue
		}
		node, id := nodeOfOp(op)
		needed, err := r.needs(e.index, node, id)
		if err != nil {
			return err
		}
		if needed {
			ops = append(ops, op)
		}
	}
	return e.update(func(tx *state.Tx) error {
		tx.AllowManyMeta(true)
		if _, errs := tx.Txn(ops); len(errs) > 0 {
			return errs[0]
		}
		return nil
	})
}

// makeUnconditional removes the condition from an operation, and reports whether the operation writes to the catalog.
func makeUnconditional(op *wire.TxnOp) bool {
	var verb *wire.CatalogOp
	switch {
	case op.Node != nil:
		verb = &op.Node.Verb
	case op.Service != nil:
		verb = &op.Service.Verb
	case op.Check != nil:
		verb = &op.Check.Verb
	default:
		return false
	}
	switch *verb {
	case wire.CatalogCAS:
		*verb = wire.CatalogSet
	case wire.CatalogDeleteCAS:
		*verb = wire.CatalogDelete
	}
	return *verb != wire.CatalogGet
}

// needs is lacks for a request that gives an ID to the node. A rename concerns two nodes, whose pages may differ in age.
func (r *Replica) needs(index uint64, node, id string) (bool, error) {
	if id != "" && slices.ContainsFunc(r.loaded, func(p loadedPage) bool { return index <= p.index }) {
		if _, other := r.store.View().NodeByID(nil, id); other != nil && !identity.Equal(other.Node, node) {
			return false, fmt.Errorf("%w: %s and %s", state.ErrRenamed, other.Node, node)
		}
	}
	return r.lacks(index, node), nil
}
