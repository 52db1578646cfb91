package ui

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/actor-consul/consul/messages/wire"
)

// maxOps is how many operations a transaction may have.
const maxOps = 128

// keyOp is an operation on a key in a transaction. In JSON, the value is base64.
type keyOp struct {
	Verb  wire.KVOp
	Key   string
	Value []byte `json:",omitempty"`
	Flags uint64 `json:",omitempty"`
	Index uint64 `json:",omitempty"` // the ModifyIndex that the key must have; 0: there must be no such key

	Session string `json:",omitempty"` // for a check-and-set: the session that holds the key
}

// expand returns the operations that the API needs for op. A check-and-set would reset the LockIndex of a locked key, which its holder
// may use as a fencing token. Acquiring the lock again for the same session preserves it.
func (op keyOp) expand() []keyOp {
	if op.Session == "" {
		return []keyOp{op}
	}
	op.Verb = wire.KVLock
	return []keyOp{{Verb: wire.KVCheckIndex, Key: op.Key, Index: op.Index}, op}
}

// setOp returns a check-and-set that preserves the lock of the stored key, which may be nil.
func setOp(name string, c content, index uint64, stored *wire.DirEntry) keyOp {
	op := keyOp{Verb: wire.KVCAS, Key: name, Value: c.value, Flags: c.flags, Index: index}
	if stored != nil && stored.ModifyIndex == index {
		op.Session = stored.Session
	}
	return op
}

// outdated is the error of a transaction that found another version of a key than expected.
type outdated struct{ key string }

// Error implements error.
func (e *outdated) Error() string { return "changed by another client: " + e.key }

// transact carries out all operations, or none. Reads also go through a transaction if the agent refuses the
// name in a path.
func (r *pageRequest) transact(ops []keyOp) (wire.TxnResults, error) {
	type txnOp struct{ KV keyOp }
	var body []txnOp
	for _, op := range ops {
		if !utf8.ValidString(op.Key) {
			return nil, notUTF8(op.Key)
		}
		for _, step := range op.expand() {
			body = append(body, txnOp{step})
		}
	}
	var reply wire.TxnResponse
	var params []string
	if ops[0].Verb == wire.KVGetOrEmpty && r.mayBeStale() {
		params = []string{"stale", ""}
	}
	err := r.write(http.MethodPut, &reply, body, "/v1/txn", "", params...)
	var refused *apiError
	if !errors.As(err, &refused) || refused.status != http.StatusConflict || json.Unmarshal([]byte(refused.text), &reply) != nil || len(reply.Errors) == 0 {
		return reply.Results, err
	}
	first, status := reply.Errors[0], http.StatusBadRequest
	switch cause, op := wire.RemoteError(first.What), body[first.OpIndex].KV; {
	case errors.Is(cause, wire.ErrPermissionDenied):
		status = http.StatusForbidden
	case errors.Is(cause, errStaleIndex), op.Verb == wire.KVCheckIndex:
		return nil, &outdated{op.Key}
	}
	return nil, &apiError{method: refused.method, path: refused.path, status: status, text: first.What}
}

// errNoKeyName is the servers' error for an operation without a key.
var errNoKeyName = wire.NewError("Must provide key")

// dryRun returns an error if the agent would reject the name in an operation, or deny it. Each transaction ends with an invalid
// operation, so the leader validates the others and writes nothing to the log.
func (r *pageRequest) dryRun(ops []keyOp) error {
	for some := range slices.Chunk(ops, maxOps-1) {
		var names []keyOp
		for _, op := range some {
			names = append(names, keyOp{Verb: op.Verb, Key: op.Key})
		}
		if _, err := r.transact(append(names, keyOp{Verb: wire.KVGet})); err != nil && !errors.Is(err, errNoKeyName) {
			return interrupted(err, "Nothing was changed.")
		}
	}
	return nil
}

// checkUTF8 returns an error if a prefix, or a key listed under it, is not valid UTF-8. The API's JSON replaces invalid bytes with
// U+FFFD, which a valid name can also contain.
func (r *pageRequest) checkUTF8(prefix string, names []string) error {
	if !utf8.ValidString(prefix) {
		return notUTF8(prefix)
	}
	suspects := map[string]int{}
	for _, name := range names {
		if strings.ContainsRune(name, utf8.RuneError) {
			suspects[name]++
		}
	}
	sorted := slices.Sorted(maps.Keys(suspects))
	err := r.entries(sorted, func(e *wire.DirEntry) bool { suspects[e.Key]--; return true })
	if i := slices.IndexFunc(sorted, func(name string) bool { return suspects[name] > 0 }); err == nil && i >= 0 {
		return notUTF8(sorted[i])
	}
	return err
}

func notUTF8(name string) *Problem {
	return &Problem{
		Status: http.StatusBadRequest, Title: "This name requires the CLI", Text: visibleName(name) + " is not valid UTF-8, so JSON cannot hold it. Nothing was changed.",
		Remedy: "Use the KV commands, for example:", Code: "consul kv delete -recurse PREFIX\nconsul kv export -allow-partial PREFIX",
	}
}

// entry reads a key. It returns nil if there is none.
func (r *pageRequest) entry(name string) (*wire.DirEntry, error) {
	if !printable(name) && utf8.ValidString(name) {
		results, err := r.transact([]keyOp{{Verb: wire.KVGetOrEmpty, Key: name}})
		if err != nil || len(results) == 0 || results[0].KV.ModifyIndex == 0 {
			return nil, err
		}
		return results[0].KV, nil
	}
	var found wire.DirEntries
	if err := r.read(&found, "/v1/kv/", name); err != nil {
		if notFound(err) {
			return nil, nil
		}
		return nil, err
	}
	found[0].Key = name // JSON replaces bytes that are not UTF-8
	return found[0], nil
}

// keys returns the names of all keys that begin with a prefix.
func (r *pageRequest) keys(prefix string) ([]string, error) {
	asked := printablePrefix(prefix)
	var all []string
	if err := r.read(&all, "/v1/kv/", asked, "keys", ""); err != nil && !notFound(err) {
		return nil, err
	}
	if asked == prefix {
		return all, nil
	}
	var some []string
	for _, name := range all {
		if strings.HasPrefix(name, prefix) {
			some = append(some, name)
		}
	}
	return some, nil
}

// printablePrefix returns the beginning of a name that the agent accepts in the path of a request.
func printablePrefix(name string) string {
	for !printable(name) {
		_, size := utf8.DecodeLastRuneInString(name)
		name = name[:len(name)-size]
	}
	return name
}

// readIndex returns the index of the last read.
func (r *pageRequest) readIndex() uint64 { return r.reads[len(r.reads)-1].index }

// entries reads keys in small steps, and passes them to a function until that returns false. Keys that are gone,
// or that the user may not read, are left out.
func (r *pageRequest) entries(names []string, use func(*wire.DirEntry) bool) error {
	const enough = 1 << 20 // bytes of values in a step, about
	for step := 16; len(names) > 0; {
		step = min(step, len(names))
		ops := make([]keyOp, step)
		for i, name := range names[:step] {
			ops[i] = keyOp{Verb: wire.KVGetOrEmpty, Key: name}
		}
		results, err := r.transact(ops)
		if errors.Is(err, errRestricted) {
			results, err = r.readEach(names[:step])
		}
		if err != nil {
			return err
		}
		bytes := 0
		for _, found := range results {
			if found.KV == nil || found.KV.ModifyIndex == 0 {
				continue
			}
			bytes += len(found.KV.Value)
			if !use(found.KV) {
				return nil
			}
		}
		names = names[step:]
		if step = maxOps; bytes > enough {
			step = 8
		}
	}
	return nil
}

// readEach reads keys one by one, for users from whose address the agent accepts no transaction.
func (r *pageRequest) readEach(names []string) (all wire.TxnResults, err error) {
	for _, name := range names {
		if !printable(name) {
			continue
		}
		var found wire.DirEntries
		err := r.current(&found, "/v1/kv/", name)
		if notFound(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		all = append(all, &wire.TxnResult{KV: found[0]})
	}
	return all, nil
}

// checkSize returns an error if a value is too large for the agent.
func (r *pageRequest) checkSize(name string, value []byte) error {
	most := r.ui.cfg.MaxValue
	if int64(len(value)) <= most {
		return nil
	}
	return &Problem{
		Status: http.StatusRequestEntityTooLarge, Title: "The value is too large",
		Text: fmt.Sprintf("%s would have %s. The agent accepts %s. Nothing was saved.",
			visibleName(name), count(len(value), "byte"), count(int(most), "byte")),
		Remedy: "Split it across several keys, or raise this limit in the configuration of all servers:", Code: "limits.kv_max_value_size",
	}
}
