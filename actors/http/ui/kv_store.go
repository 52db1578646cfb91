package ui

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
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
}

// outdated is the error of a transaction that found another version of a key than expected.
type outdated struct{ keys []string }

// Error implements error.
func (e *outdated) Error() string { return "changed by another client: " + strings.Join(e.keys, ", ") }

// transact carries out all operations, or none. Reads also go through a transaction if the agent refuses the
// name in a path.
func (r *pageRequest) transact(ops []keyOp) (wire.TxnResults, error) {
	type txnOp struct{ KV keyOp }
	body := make([]txnOp, len(ops))
	for i, op := range ops {
		if !utf8.ValidString(op.Key) {
			return nil, &Problem{
				Status: http.StatusBadRequest, Title: "This name requires the CLI", Text: "It is not valid UTF-8, so the browser cannot send it.",
				Remedy: "Use the KV commands:", Code: "consul kv -help",
			}
		}
		body[i].KV = op
	}
	var reply wire.TxnResponse
	var params []string
	if ops[0].Verb == wire.KVGetOrEmpty && r.mayBeStale() {
		params = []string{"stale", ""}
	}
	err := r.write(http.MethodPut, &reply, body, "/v1/txn", "", params...)
	var refused *apiError
	if !errors.As(err, &refused) || refused.status != http.StatusConflict || json.Unmarshal([]byte(refused.text), &reply) != nil {
		return reply.Results, err
	}
	changed := &outdated{}
	for _, e := range reply.Errors {
		if !errors.Is(wire.RemoteError(e.What), errStaleIndex) {
			status := http.StatusBadRequest
			if errors.Is(wire.RemoteError(e.What), wire.ErrPermissionDenied) {
				status = http.StatusForbidden
			}
			return nil, &apiError{method: refused.method, path: refused.path, status: status, text: e.What}
		}
		changed.keys = append(changed.keys, ops[e.OpIndex].Key)
	}
	return nil, changed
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
