package http

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/actors/lib/mesh/ignored"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/render"
	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/actors/lib/rules/unknownfield"
	"github.com/actor-consul/consul/messages/wire"
)

// txnOp is an operation of a transaction in the body of a request. Exactly one field is set.
type txnOp struct {
	KV      *txnKV
	Node    *wire.TxnNodeOp
	Service *wire.TxnServiceOp
	Check   *wire.TxnCheckOp
}

// txnKV is an operation on a key. In JSON, the value is base64.
type txnKV struct {
	Verb    wire.KVOp
	Key     string
	Value   []byte
	Flags   uint64
	Index   uint64
	Session string
}

// kvReads are the operations on keys that change nothing. kvWrites are all others.
var (
	kvReads = []wire.KVOp{
		wire.KVGet, wire.KVGetOrEmpty, wire.KVGetTree,
		wire.KVCheckSession, wire.KVCheckIndex, wire.KVCheckNotExists,
	}
	kvWrites = []wire.KVOp{
		wire.KVSet, wire.KVDelete, wire.KVDeleteCAS, wire.KVDeleteTree,
		wire.KVCAS, wire.KVLock, wire.KVUnlock,
	}
)

// txn executes all operations of a transaction or none:
// https://developer.hashicorp.com/consul/api-docs/txn. A transaction that only reads needs no
// log entry.
func txn(r *request) (*answer, error) {
	if err := r.checkTenancy(refuseTenancy); err != nil {
		return nil, err
	}
	var body []*txnOp
	const prefix = "Failed to parse body"
	if err := r.unmarshal(prefix, &body); err != nil {
		return nil, err
	}
	if err := checkTxnSize(int64(len(r.body)), body, r.api.cfg.Limits.maxTxn()); err != nil {
		return nil, err
	}
	if most := r.api.cfg.Limits.TxnMaxOps; len(body) > most {
		return nil, overLimit("txn_operations",
			fmt.Sprintf("Transaction contains too many operations (%d > %d); to allow more, see limits.txn_max_ops", len(body), most))
	}
	ops := make(wire.TxnOps, len(body))
	for i, in := range body {
		op, err := in.wire(r.api.cfg.Limits.KVMaxValueSize, r.api.cfg.Facts.Datacenter)
		if err != nil {
			return nil, err
		}
		if op == nil {
			return nil, newError(http.StatusBadRequest, fmt.Sprintf("transaction operation %d must have one of KV, Node, Service or Check", i))
		}
		ops[i] = op
		r.auditOperation(op)
	}
	if err := r.refuseUnknownInTxn(prefix, ops, unknownfield.Find(r.body, reflect.TypeOf(body))); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(ops, isWrite) {
		return txnApply(r, ops)
	}
	r.onlyReads = true
	return txnRead(r, ops)
}

// checkTxnSize returns an error if the values of a transaction, or the rest of its body, are larger
// than the limit.
func checkTxnSize(size int64, ops []*txnOp, limit int64) error {
	values, rest := int64(0), size
	for _, op := range ops {
		if op != nil && op.KV != nil {
			values += int64(len(op.KV.Value))
			rest -= int64(base64.StdEncoding.EncodedLen(len(op.KV.Value)))
		}
	}
	if largest := max(values, rest); largest > limit {
		return tooLarge(largest, limit, txnBody.key())
	}
	return nil
}

// wire converts the operation to the form that servers exchange. It returns nil if no field is set.
func (op *txnOp) wire(maxValue int64, datacenter string) (*wire.TxnOp, error) {
	switch {
	case op == nil:
		return nil, nil
	case op.KV != nil:
		if size := int64(len(op.KV.Value)); size > maxValue {
			return nil, overLimit("kv_max_value_size", fmt.Sprintf("Value for key %q is too large (%d > %d bytes)", op.KV.Key, size, maxValue))
		}
		kv := &wire.TxnKVOp{Verb: op.KV.Verb, DirEnt: wire.DirEntry{
			Key: op.KV.Key, Value: op.KV.Value, Flags: op.KV.Flags, Session: op.KV.Session,
		}}
		kv.DirEnt.ModifyIndex = op.KV.Index
		return &wire.TxnOp{KV: kv}, nil
	case op.Node != nil:
		op.Node.Node.Datacenter = cmp.Or(strings.ToLower(op.Node.Node.Datacenter), datacenter)
		return &wire.TxnOp{Node: op.Node}, nil
	case op.Service != nil:
		if op.Service.Verb == wire.CatalogSet || op.Service.Verb == wire.CatalogCAS {
			if err := definition.PortRange(&op.Service.Service); err != nil {
				return nil, newError(http.StatusBadRequest, "Service."+err.Error())
			}
		}
		return &wire.TxnOp{Service: op.Service}, nil
	case op.Check != nil:
		normalizeStatus(&op.Check.Check)
		return &wire.TxnOp{Check: op.Check}, nil
	default:
		return nil, nil
	}
}

// isWrite reports whether an operation may change something. An unknown operation on a key counts
// as a read; the endpoint then returns the error.
func isWrite(op *wire.TxnOp) bool {
	switch {
	case op.KV != nil:
		return slices.Contains(kvWrites, op.KV.Verb)
	case op.Node != nil:
		return op.Node.Verb != wire.CatalogGet
	case op.Service != nil:
		return op.Service.Verb != wire.CatalogGet
	default:
		return op.Check.Verb != wire.CatalogGet
	}
}

func txnApply(r *request, ops wire.TxnOps) (*answer, error) {
	if err := r.validateTxnKeys(ops); err != nil {
		return nil, err
	}
	args := &wire.TxnRequest{Datacenter: r.datacenter(), Ops: ops}
	var reply wire.TxnResponse
	for _, op := range ops {
		if op.Service != nil && (op.Service.Verb == wire.CatalogSet || op.Service.Verb == wire.CatalogCAS) && len(r.warnings) < maxFieldWarnings {
			r.warnOf(ignored.Catalog, op.Service.Node, ignored.Find(ignored.Catalog, &wire.RegisterRequest{Service: &op.Service.Service}))
		}
	}
	r.memory.Writes()
	if err := dispatch.Write(r.Context(), r.access(), endpoint.TxnApply, args, &reply); err != nil {
		return nil, err
	}
	return txnAnswer(reply, reply.Results, reply.Errors), nil
}

func txnRead(r *request, ops wire.TxnOps) (*answer, error) {
	args := &wire.TxnReadRequest{Datacenter: r.datacenter(), Ops: ops}
	if err := r.options(&args.QueryOptions); err != nil {
		return nil, err
	}
	args.MinQueryIndex = 0 // a transaction never blocks
	var reply wire.TxnReadResponse
	if err := dispatch.Read(r.Context(), r.access(), endpoint.TxnRead, args, &reply); err != nil {
		return nil, err
	}
	// Consul's answer has the fields of a read, but without consistency level and index. If an
	// operation is unknown, Consul reads nothing and sends KnownLeader=false.
	reply.Index, reply.ConsistencyLevel = 0, ""
	if slices.ContainsFunc(ops, unknownVerb) {
		reply.KnownLeader = false
	}
	ans := txnAnswer(reply, reply.Results, reply.Errors)
	ans.header = http.Header{
		"X-Consul-Knownleader": {strconv.FormatBool(reply.KnownLeader)},
		"X-Consul-Lastcontact": {strconv.FormatInt(max(reply.LastContact, 0).Milliseconds(), 10)},
	}
	return ans, nil
}

// unknownVerb reports whether op is an operation on a key that Consul does not have.
func unknownVerb(op *wire.TxnOp) bool {
	return op.KV != nil && !slices.Contains(kvReads, op.KV.Verb) && !slices.Contains(kvWrites, op.KV.Verb)
}

// txnAnswer answers with the results. If there are errors, the status is 409.
func txnAnswer(reply any, results wire.TxnResults, errs wire.TxnErrors) *answer {
	for _, result := range results {
		if result.KV != nil {
			result.KV = render.Entry(result.KV)
		}
	}
	ans := jsonAnswer(reply)
	if len(errs) > 0 {
		ans.status = http.StatusConflict
	}
	return ans
}
