package endpoint

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// maxTxnKeys and maxTxnBytes are how many keys, and how many bytes in keys and values, the trees that a
	// transaction reads may have together. A single tree may have more, as in other reads. 128 times the
	// whole store would exhaust the memory of the server.
	maxTxnKeys  = 1 << 20
	maxTxnBytes = 64 << 20
)

// TxnRead executes a transaction that only reads.
var TxnRead = Read[wire.TxnReadRequest, wire.TxnReadResponse]{"Txn.Read", AnyDC, txnRead}

func txnRead(env *Env, args *wire.TxnReadRequest, reply *wire.TxnReadResponse) error {
	if reply.Errors = prepareOps(env, args.Ops); len(reply.Errors) > 0 {
		return nil
	}
	reply.Results, reply.Errors = env.View.TxnRead(args.Ops)
	if reply.Results = visible(env, &reply.QueryMeta, reply.Results, canReadResult); reply.Results == nil && len(reply.Errors) == 0 {
		reply.Results = wire.TxnResults{} // an empty list, which is not null in JSON
	}
	return nil
}

// TxnApply executes a transaction: all of its operations or none.
var TxnApply = Write[wire.TxnRequest, wire.TxnResponse]{"Txn.Apply", AnyDC, wire.TxnRequestType, prepareTxn, resultTxn}

func prepareTxn(env *Env, args *wire.TxnRequest, reply *wire.TxnResponse) (bool, error) {
	if reply.Errors = prepareOps(env, args.Ops); len(reply.Errors) == 0 {
		reply.Errors = keepFailingChecks(env, args.Ops)
	}
	args.ManyMeta = slices.ContainsFunc(args.Ops, func(op *wire.TxnOp) bool {
		return op != nil && op.Service != nil && wire.CheckMetaPairs(op.Service.Service.Meta, 0) != nil
	})
	args.ComparePorts = slices.ContainsFunc(args.Ops, func(op *wire.TxnOp) bool {
		return op != nil && op.Service != nil && comparesPorts(env, op.Service.Node, &op.Service.Service)
	})
	return len(reply.Errors) == 0, nil
}

func resultTxn(env *Env, result any, reply *wire.TxnResponse) error {
	switch r := result.(type) {
	case error:
		return fmt.Errorf("raft apply failed: %w", r)
	case wire.TxnResponse:
		*reply = r
		reply.Results = visible(env, new(wire.QueryMeta), r.Results, canReadResult)
		return nil
	default:
		return fmt.Errorf("the state returned a %T for a transaction", result)
	}
}

func canReadResult(a acl.Rights, r *wire.TxnResult) bool {
	switch {
	case r.KV != nil:
		return a.Allows(acl.KeyRead(r.KV.Key))
	case r.Node != nil:
		return a.Allows(acl.NodeRead(r.Node.Node))
	case r.Service != nil:
		return a.Allows(acl.ServiceRead(r.Service.Service))
	case r.Check != nil:
		return canReadCheck(a, r.Check)
	default:
		return true
	}
}

// prepareOps checks the operations of a transaction, and fills in the fields that the client
// has left out.
func prepareOps(env *Env, ops wire.TxnOps) wire.TxnErrors {
	if len(ops) > wire.MaxTxnOps {
		return wire.TxnErrors{{What: fmt.Sprintf("Transaction contains too many operations (%d > %d)", len(ops), wire.MaxTxnOps)}}
	}
	var errs wire.TxnErrors
	for i, op := range ops {
		if err := prepareOp(env, op); err != nil {
			errs = append(errs, &wire.TxnError{OpIndex: i, What: err.Error()})
		}
	}
	if len(errs) == 0 {
		errs = checkTrees(env, ops, maxTxnKeys, maxTxnBytes)
	}
	return errs
}

// checkTrees returns an error if the transaction reads several trees that have more keys or more bytes
// together than it may read.
func checkTrees(env *Env, ops wire.TxnOps, mostKeys, mostBytes int) wire.TxnErrors {
	trees, keys, bytes := 0, 0, 0
	for i, op := range ops {
		if op == nil || op.KV == nil || op.KV.Verb != wire.KVGetTree {
			continue
		}
		trees++
		moreKeys, moreBytes := env.View.KVSSize(op.KV.DirEnt.Key, mostKeys+1-keys, mostBytes+1-bytes)
		keys, bytes = keys+moreKeys, bytes+moreBytes
		if trees > 1 && (keys > mostKeys || bytes > mostBytes) {
			return wire.TxnErrors{{OpIndex: i, What: fmt.Sprintf(
				"the get-tree operations exceed the combined limit of %d keys or %d bytes; split them across several transactions", mostKeys, mostBytes)}}
		}
	}
	return nil
}

func prepareOp(env *Env, op *wire.TxnOp) error {
	switch {
	case op == nil:
		return nil // the state refuses it
	case kindsIn(op) > 1:
		return errors.New("an operation must have only one of KV, Node, Service, Check and Session")
	case op.KV != nil:
		return prepareKeyOp(env, op.KV)
	case op.Node != nil && op.Node.Node.PeerName != "":
		return wire.ErrPeerName
	case op.Node != nil && op.Node.Verb != wire.CatalogGet:
		return prepareNodeOp(env, op.Node)
	case op.Service != nil && op.Service.Verb != wire.CatalogGet:
		return prepareServiceOp(env, op.Service)
	case op.Check != nil && op.Check.Verb != wire.CatalogGet:
		return prepareCheckOp(env, op.Check)
	case op.Session != nil:
		if _, s := env.View.SessionGet(nil, op.Session.Session.ID); s != nil {
			return env.may(acl.SessionWrite(s.Node))
		}
		return nil
	default:
		return nil
	}
}

// kindsIn returns how many fields of an operation are set. Only one of them would be authorized.
func kindsIn(op *wire.TxnOp) (n int) {
	for _, set := range []bool{op.KV != nil, op.Node != nil, op.Service != nil, op.Check != nil, op.Session != nil} {
		if set {
			n++
		}
	}
	return n
}

func prepareServiceOp(env *Env, op *wire.TxnServiceOp) error {
	if err := cmp.Or(prepareService(&op.Service), wire.CheckMetaPairs(op.Service.Meta, env.ServiceMaxMeta)); err != nil {
		return err
	}
	if err := mayWriteServiceOp(env, op); err != nil || deletes(op.Verb) {
		return err
	}
	return cmp.Or(checkNewService(env, op.Node, &op.Service), admitPorts(env, &op.Service))
}

func prepareCheckOp(env *Env, op *wire.TxnCheckOp) error {
	c := &op.Check
	c.CheckID = cmp.Or(c.CheckID, c.Name)
	if err := wire.ValidateCheck(c); err != nil {
		return err
	}
	if err := mayWriteCheckOp(env, c); err != nil || deletes(op.Verb) {
		return err
	}
	return cmp.Or(checkNewCheck(env, c), admitCheck(env, c))
}

// prepareKeyOp does not check which session holds a lock. The state does: an earlier
// operation of the same transaction may release the lock. See state.Queries.GuardLocks.
func prepareKeyOp(env *Env, op *wire.TxnKVOp) error {
	if err := checkKV(env, op.Verb, &op.DirEnt); err != nil {
		return err
	}
	if err := checkNewKey(env, op.Verb, op.DirEnt.Key); err != nil {
		return err
	}
	if op.Verb == wire.KVLock && inLockDelay(env, &op.DirEnt) {
		return state.LockDelayError(op.DirEnt.Key)
	}
	return nil
}

func prepareNodeOp(env *Env, op *wire.TxnNodeOp) error {
	n := &op.Node
	if n.Node == "" {
		return errNoNode
	}
	if err := checkNodeID(n.ID); err != nil {
		return err
	}
	n.Partition = "" // a registration has no such field, so a snapshot would lose it
	if err := cmp.Or(mayRename(env, n.ID, n.Node), mayWriteNode(env, n.Node)); err != nil || deletes(op.Verb) {
		return err
	}
	return checkNewNode(env, n.Node)
}
