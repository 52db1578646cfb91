package kv

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"iter"
	"math"
	"net"
	"net/http"
	"slices"
	"strings"
	"unicode"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// writeFailure says why a batch of keys was not written.
type writeFailure struct {
	key       string
	reason    error
	uncertain []*api.KVPair // the batch, if the servers may still have applied it
}

// write sets the keys in order, and prints each key that is written. It returns their number.
func (c *kvImportCommand) write(agent *api.Client, pairs []*api.KVPair) (written int, failure *writeFailure) {
	batches := slices.Collect(Batches(pairs))
	if len(batches) > 1 {
		if failure := checkLargest(agent, pairs); failure != nil {
			return 0, failure
		}
	}
	for _, batch := range batches {
		if key, err := putBatch(agent, batch); err != nil {
			failure := &writeFailure{key: key, reason: err}
			if MayBeApplied(err) {
				failure.uncertain = batch
			}
			return written, failure
		}
		printEach(c.UI, batch, func(_ int, pair *api.KVPair) string { return "Imported: " + cli.Printable(pair.Key) })
		written += len(batch)
	}
	return written, nil
}

// checkLargest returns a failure if the agent rejects the largest value for its size. It writes nothing, because no key has that index.
func checkLargest(agent *api.Client, pairs []*api.KVPair) *writeFailure {
	largest := *slices.MaxFunc(pairs, func(a, b *api.KVPair) int { return cmp.Compare(len(a.Value), len(b.Value)) })
	largest.ModifyIndex = math.MaxInt64
	_, _, err := agent.KV().CAS(&largest, nil)
	if status, ok := errors.AsType[api.StatusError](err); ok && status.Code == http.StatusRequestEntityTooLarge {
		return &writeFailure{key: largest.Key, reason: err}
	}
	return nil
}

// The default limits of a transaction, here and in Consul, which counts the bytes of the request.
const (
	importBatchKeys  = 128
	importBatchBytes = 512 << 10
)

// Batches yields the keys in their order, as many at once as fit into a transaction.
func Batches(pairs []*api.KVPair) iter.Seq[[]*api.KVPair] {
	return func(yield func([]*api.KVPair) bool) {
		for begin := 0; begin < len(pairs); {
			end, size := begin, 0
			for end < len(pairs) && end-begin < importBatchKeys {
				size += encodedSize(pairs[end])
				if end > begin && size > importBatchBytes {
					break
				}
				end++
			}
			if !yield(pairs[begin:end]) {
				return
			}
			begin = end
		}
	}
}

// encodedSize returns an upper bound for the size of a key's operation in a transaction.
func encodedSize(pair *api.KVPair) int {
	const otherFields = 256
	key, _ := json.Marshal(pair.Key)
	return len(key) + base64.StdEncoding.EncodedLen(len(pair.Value)) + otherFields
}

// putBatch sets all keys or none. With an error, it returns the key that caused it, or else the first key.
func putBatch(agent *api.Client, pairs []*api.KVPair) (key string, err error) {
	if len(pairs) == 1 && FitsInURL(pairs[0].Key) { // the value may be too large for a transaction
		_, err := agent.KV().Put(pairs[0], nil)
		return pairs[0].Key, err
	}
	ops := make(api.TxnOps, len(pairs))
	for i, pair := range pairs {
		ops[i] = &api.TxnOp{KV: &api.KVTxnOp{Verb: api.KVSet, Key: pair.Key, Flags: pair.Flags, Value: pair.Value}}
	}
	var reply api.TxnResponse
	_, err = agent.Raw().Write("/v1/txn", ops, &reply, nil) // unlike Txn, it keeps the status in the error
	if status, ok := errors.AsType[api.StatusError](err); ok && json.Unmarshal([]byte(status.Body), &reply) == nil && len(reply.Errors) > 0 {
		status.Body = reply.Errors[0].What
		return pairs[reply.Errors[0].OpIndex].Key, status
	}
	return pairs[0].Key, err
}

// FitsInURL reports whether every agent takes a key in a URL as it is, instead of cleaning or rejecting the path.
func FitsInURL(key string) bool {
	unclean := func(segment string) bool { return segment == "" || segment == "." || segment == ".." }
	return !slices.ContainsFunc(strings.Split(strings.TrimSuffix(key, "/"), "/"), unclean) &&
		!strings.ContainsFunc(key, func(r rune) bool { return !unicode.IsGraphic(r) })
}

// MayBeApplied reports whether a failed write can still have taken effect, as after a timeout or the loss of the leader.
func MayBeApplied(err error) bool {
	if status, ok := errors.AsType[api.StatusError](err); ok {
		return status.Code >= http.StatusInternalServerError
	}
	network, ok := errors.AsType[*net.OpError](err)
	return !ok || network.Op != "dial"
}
