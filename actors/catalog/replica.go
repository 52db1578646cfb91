package catalog

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Replica maintains the copy of the catalog on a client agent, which has no raft. Readers see a loaded copy through FSM.View
// only after Publish. One goroutine at a time uses a Replica. After an error, the copy has to be loaded again.
type Replica struct {
	fsm    *FSM
	store  *state.Store // receives the changes
	loaded []loadedPage
	holder *string // the token for which store is reserved; nil: it serves all tokens
}

// reservedCopy is a copy that may lack rows, and therefore serves only the token that has loaded it.
type reservedCopy struct {
	store  *state.Store
	holder string
}

// ViewFor is View for a reader with one token. On a client agent, it also returns a copy that is reserved for that token.
func (f *FSM) ViewFor(token func() string) *state.View {
	if c := f.reserved.Load(); c != nil && c.holder == token() {
		return c.store.View()
	}
	return f.View()
}

// loadedPage says which change is the last that a part of the copy has.
type loadedPage struct {
	last  string // name of the last node, in lower case; empty: there are no nodes after this part
	index uint64
}

// NewReplica returns the Replica that writes the state of an FSM.
func NewReplica(f *FSM) *Replica { return &Replica{fsm: f, store: f.store.Load()} }

// Load starts a new copy. A server may have changed the catalog between two pages, so each page has its own index. index is
// the smallest of them.
func (r *Replica) Load(index uint64, pages []*wire.ReplicaSnapshot) error {
	store, err := state.NewReplica(index, pages)
	if err != nil {
		return err
	}
	r.store, r.loaded, r.holder = store, nil, nil
	for _, p := range pages {
		r.loaded = append(r.loaded, loadedPage{p.Next, p.Index})
	}
	return nil
}

// Reserve restricts the loaded copy to FSM.ViewFor with a token. All other readers then query the servers.
func (r *Replica) Reserve(token string) { r.holder = &token }

// Publish makes readers use the copy. It invalidates every response that was cached from the previous one.
func (r *Replica) Publish() {
	shared, reserved := r.store, (*reservedCopy)(nil)
	if r.holder != nil {
		if c := r.fsm.reserved.Load(); c != nil && c.store == r.store {
			return
		}
		shared, reserved = state.NewStore(), &reservedCopy{r.store, *r.holder}
	}
	if previous := r.fsm.reserved.Swap(reserved); previous != nil {
		previous.store.Abandon()
	}
	if previous := r.fsm.store.Swap(shared); previous != shared {
		previous.Abandon()
	}
}

// Drop leaves the agent without a copy, so that readers query the servers.
func (r *Replica) Drop() {
	r.store, r.loaded, r.holder = state.NewStore(), nil, nil
	r.Publish()
}

// Index returns the index of the published copy; 0: there is none.
func (r *Replica) Index() uint64 {
	if c := r.fsm.reserved.Load(); c != nil {
		return c.store.View().LastIndex()
	}
	return r.fsm.View().LastIndex()
}

// Digest returns the digest of the copy.
func (r *Replica) Digest() uint64 { return r.store.View().Digest() }

// Nodes returns the number of nodes in the copy.
func (r *Replica) Nodes() int { return r.store.View().NodeCount() }

// Apply stores the rows of a state.Change.
func (r *Replica) Apply(index uint64, change []byte) error {
	t, body, err := wire.Split(change)
	if err != nil || t != wire.TxnRequestType {
		return errors.New("the change is not a transaction")
	}
	var req wire.TxnRequest
	if err := wire.Decode(body, MaxEntry, &req); err != nil {
		return err
	}
	return r.store.Update(index, time.Now(), func(tx *state.Tx) error {
		for _, op := range req.Ops {
			if node := nodeOfOp(op); r.lacks(index, node) {
				if err := tx.Copy(op); err != nil {
					return fmt.Errorf("node %s: %w", node, err)
				}
			}
		}
		return nil
	})
}

// nodeOfOp returns the name of the node that an operation concerns.
func nodeOfOp(op *wire.TxnOp) string {
	switch {
	case op.Node != nil:
		return op.Node.Node.Node
	case op.Service != nil:
		return op.Service.Node
	case op.Check != nil:
		return op.Check.Check.Node
	}
	return ""
}

// lacks reports whether a node was loaded before a change.
func (r *Replica) lacks(index uint64, node string) bool {
	node = identity.Fold(node)
	page := slices.IndexFunc(r.loaded, func(p loadedPage) bool { return p.last == "" || node <= p.last })
	return page >= 0 && r.loaded[page].index < index
}
