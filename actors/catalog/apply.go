package catalog

import (
	"errors"
	"fmt"
	"time"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages/wire"
)

// entry is a log entry while it is applied.
type entry struct {
	to    writer
	index uint64
	now   time.Time
	body  []byte

	appended time.Time // to the log, by the clock of the leader
	token    string    // of a write of keys, for their history

	beforeUpgrade bool // see FSM.SetUpgradeIndex
}

// writer receives the writes of an entry: it is the store, or a batch.
type writer interface {
	Update(idx uint64, now time.Time, fn func(*state.Tx) error) error
}

var (
	_ writer = (*state.Store)(nil)
	_ writer = (*state.Batch)(nil)
)

// applier applies the entries of one type. It returns the result for the proposer. If the
// body cannot be decoded, it returns an error and writes nothing.
type applier func(*entry) (result any, err error)

// appliers has an applier for each known type, with the type of its result. Instead, the
// result can be an error.
var appliers = map[wire.MessageType]applier{
	wire.RegisterRequestType:       newApplier((*entry).register),    // nil
	wire.DeregisterRequestType:     newApplier((*entry).deregister),  // nil
	wire.KVSRequestType:            newApplier((*entry).kvs),         // bool: whether the request was applied
	wire.SessionRequestType:        newApplier((*entry).session),     // string: the ID of a new session
	wire.TombstoneRequestType:      newApplier((*entry).tombstone),   // nil
	wire.CoordinateBatchUpdateType: newApplier((*entry).coordinates), // nil
	wire.PreparedQueryRequestType:  newApplier((*entry).query),       // nil
	wire.TxnRequestType:            newApplier((*entry).txn),         // wire.TxnResponse
	wire.AutopilotRequestType:      newApplier((*entry).autopilot),   // bool: whether the request was applied
	wire.ConnectCARequestType:      newApplier((*entry).connectCA),   // bool: whether the request was applied; or uint64: a serial number
	wire.ConfigEntryRequestType:    newApplier((*entry).configEntry), // bool: whether the request was applied

	wire.IntentionRequestType:       newApplier((*entry).intention),       // nil
	wire.ConnectCALeafRequestType:   newApplier((*entry).leaf),            // uint64: the index of the entry
	wire.FederationStateRequestType: newApplier((*entry).federationState), // bool: whether the request was applied
	wire.UpdateVirtualIPRequestType: newApplier((*entry).manualIPs),       // wire.ManualVirtualIPsResponse
}

// durations has the metric that measures how long an entry of each type takes.
var durations = map[wire.MessageType]metric.Timer{
	wire.RegisterRequestType:       metric.FSMRegister,
	wire.DeregisterRequestType:     metric.FSMDeregister,
	wire.KVSRequestType:            metric.FSMKVS,
	wire.SessionRequestType:        metric.FSMSession,
	wire.TombstoneRequestType:      metric.FSMTombstone,
	wire.CoordinateBatchUpdateType: metric.FSMCoordinates,
	wire.PreparedQueryRequestType:  metric.FSMQuery,
	wire.TxnRequestType:            metric.FSMTxn,
	wire.AutopilotRequestType:      metric.FSMAutopilot,
	wire.ConnectCARequestType:      metric.FSMCA,
	wire.ConfigEntryRequestType:    metric.FSMConfigEntry,

	wire.IntentionRequestType:       metric.FSMIntention,
	wire.ConnectCALeafRequestType:   metric.FSMCALeaf,
	wire.FederationStateRequestType: metric.FSMFederationState,
	wire.UpdateVirtualIPRequestType: metric.FSMVirtualIP,
}

// newApplier returns an applier that decodes the body and calls do. The value or the
// error of do is the result for the proposer.
func newApplier[T any](do func(*entry, *T) (any, error)) applier {
	return func(e *entry) (any, error) {
		req := new(T)
		if err := wire.Decode(e.body, MaxEntry, req); err != nil {
			return nil, err
		}
		result, err := do(e, req)
		if err != nil {
			return err, nil
		}
		return result, nil
	}
}

func (e *entry) update(fn func(*state.Tx) error) error {
	return e.to.Update(e.index, e.now, func(tx *state.Tx) error {
		tx.SetOrigin(e.appended, e.token)
		tx.ForceOwnChainRules(e.beforeUpgrade)
		return fn(tx)
	})
}

func (e *entry) register(req *wire.RegisterRequest) (any, error) {
	return nil, e.update(func(tx *state.Tx) error {
		tx.AllowManyMeta(req.ManyMeta)
		tx.ComparePorts(req.ComparePorts)
		return tx.EnsureRegistration(req)
	})
}

func (e *entry) deregister(req *wire.DeregisterRequest) (any, error) {
	return nil, e.update(func(tx *state.Tx) error {
		switch {
		case req.PeerName != "":
			tx.DeregisterImported(req)
		case req.ServiceID != "":
			tx.DeleteService(req.Node, req.ServiceID)
		case req.CheckID != "":
			tx.DeleteCheck(req.Node, req.CheckID)
		default:
			tx.DeleteNode(req.Node)
		}
		return nil
	})
}

func (e *entry) kvs(req *wire.KVSRequest) (any, error) {
	e.token = req.Token
	done := true
	err := e.update(func(tx *state.Tx) (err error) {
		ent := &req.DirEnt
		switch req.Op {
		case wire.KVSet:
			tx.KVSSet(ent)
		case wire.KVDelete:
			tx.KVSDelete(ent.Key)
		case wire.KVDeleteCAS:
			done = tx.KVSDeleteCAS(ent.Key, ent.ModifyIndex)
		case wire.KVDeleteTree:
			tx.KVSDeleteTree(ent.Key)
		case wire.KVCAS:
			done = tx.KVSCAS(ent)
		case wire.KVLock:
			done, err = tx.KVSLock(ent)
		case wire.KVUnlock:
			done, err = tx.KVSUnlock(ent)
		default:
			err = fmt.Errorf("Invalid KVS operation '%s'", req.Op)
		}
		return err
	})
	return done, err
}

func (e *entry) session(req *wire.SessionRequest) (any, error) {
	sess := &req.Session
	err := e.update(func(tx *state.Tx) error {
		switch req.Op {
		case wire.SessionCreate:
			return tx.SessionCreate(sess)
		case wire.SessionDestroy:
			tx.SessionDestroy(sess.ID)
			return nil
		default:
			return fmt.Errorf("Invalid Session operation '%s'", req.Op)
		}
	})
	if req.Op == wire.SessionDestroy {
		return nil, err
	}
	return sess.ID, err
}

func (e *entry) tombstone(req *wire.TombstoneRequest) (any, error) {
	return nil, e.update(func(tx *state.Tx) error {
		if req.Op != wire.TombstoneReap {
			return fmt.Errorf("Invalid Tombstone operation '%s'", req.Op)
		}
		tx.ReapTombstones(req.ReapIndex)
		return nil
	})
}

func (e *entry) coordinates(updates *wire.Coordinates) (any, error) {
	return nil, e.update(func(tx *state.Tx) error { tx.UpdateCoordinates(*updates); return nil })
}

func (e *entry) query(req *wire.PreparedQueryRequest) (any, error) {
	return nil, e.update(func(tx *state.Tx) error {
		switch req.Op {
		case wire.PreparedQueryCreate, wire.PreparedQueryUpdate:
			return tx.PreparedQuerySet(req.Query)
		case wire.PreparedQueryDelete:
			if req.Query != nil {
				tx.PreparedQueryDelete(req.Query.ID)
			}
			return nil
		default:
			return fmt.Errorf("Invalid PreparedQuery operation '%s'", req.Op)
		}
	})
}

// errTxnRefused discards the write of a transaction that has errors.
var errTxnRefused = errors.New("the transaction has errors")

func (e *entry) txn(req *wire.TxnRequest) (any, error) {
	e.token = req.Token
	var reply wire.TxnResponse
	err := e.update(func(tx *state.Tx) error {
		tx.AllowManyMeta(req.ManyMeta)
		tx.ComparePorts(req.ComparePorts)
		if reply.Results, reply.Errors = tx.Txn(req.Ops); len(reply.Errors) > 0 {
			return errTxnRefused
		}
		return nil
	})
	if errors.Is(err, errTxnRefused) {
		err = nil // the reply contains the errors
	}
	return reply, err
}

func (e *entry) autopilot(req *wire.AutopilotSetConfigRequest) (any, error) {
	done := true
	err := e.update(func(tx *state.Tx) error {
		if req.CAS {
			done = tx.AutopilotCASConfig(&req.Config)
		} else {
			tx.AutopilotSetConfig(&req.Config)
		}
		return nil
	})
	return done, err
}

func (e *entry) connectCA(req *wire.CARequest) (result any, err error) {
	err = e.update(func(tx *state.Tx) error {
		result, err = tx.CAApply(req)
		return err
	})
	return result, err
}

func (e *entry) configEntry(req *wire.ConfigEntryRequest) (any, error) {
	done := false
	err := e.update(func(tx *state.Tx) (err error) {
		done, err = tx.ConfigEntryApply(req)
		return err
	})
	return done, err
}

func (e *entry) intention(req *wire.IntentionRequest) (any, error) {
	return nil, e.update(func(tx *state.Tx) error { return tx.IntentionApply(req) })
}

// leaf changes nothing: Consul records the index of leaf certificates, but not in its state.
func (e *entry) leaf(req *wire.CALeafRequest) (any, error) {
	return e.index, e.update(func(*state.Tx) error {
		if req.Op != wire.CALeafIncrementIndex {
			return fmt.Errorf("Invalid CA operation '%s'", req.Op)
		}
		return nil
	})
}

func (e *entry) federationState(req *wire.FederationStateRequest) (any, error) {
	return true, e.update(func(tx *state.Tx) error { return tx.FederationStateApply(req) })
}

func (e *entry) manualIPs(req *wire.ServiceVirtualIP) (any, error) {
	var reply wire.ManualVirtualIPsResponse
	err := e.update(func(tx *state.Tx) error {
		reply = tx.SetManualIPs(req)
		return nil
	})
	return reply, err
}
