package catalog

import (
	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/messages/wire"
)

// ApplyBatch implements raft.BatchingFSM. The results are the same as those of Apply.
// Where possible, the writes of several entries become visible together.
func (f *FSM) ApplyBatch(logs []*raft.Log) []any {
	f.forgetUnapplied()
	results := make([]any, 0, len(logs))
	for len(results) < len(logs) {
		rest := logs[len(results):]
		if done := f.applyTogether(rest); len(done) > 0 {
			results = append(results, done...)
		} else {
			results = append(results, f.Apply(rest[0]))
		}
	}
	return results
}

// applyTogether applies the longest possible prefix of logs in one batch, and returns its
// results. The prefix ends before the first entry that is not batchable, begins a new term or
// fails, and may be empty.
func (f *FSM) applyTogether(logs []*raft.Log) []any {
	n := 0
	for n < len(logs) && isBatchable(logs[n]) && logs[n].Term == logs[0].Term {
		n++
	}
	for n > 0 && f.Err() == nil {
		results := f.applyBatch(logs[:n])
		if len(results) == n {
			return results
		}
		n = len(results) // try again without the entry that failed
	}
	return nil
}

// isBatchable reports whether an entry may be in a batch: it is not chunked, its type is
// known, and it normally succeeds. Transactions are often refused, and a refused entry
// makes the batch repeat the entries before it.
func isBatchable(log *raft.Log) bool {
	t, _, err := wire.Split(log.Data)
	t &^= wire.IgnoreUnknownTypeFlag
	return err == nil && len(log.Extensions) == 0 && appliers[t] != nil && t != wire.TxnRequestType
}

// applyBatch applies batchable entries in one batch. If an entry fails, it writes
// nothing, and returns only the results of the entries before it.
func (f *FSM) applyBatch(logs []*raft.Log) []any {
	f.store.Load().SetTerm(logs[0].Term)
	batch := f.store.Load().Batch()
	defer batch.Abort() // no effect after Commit
	results := make([]any, 0, len(logs))
	for _, log := range logs {
		result, ok := f.applyInBatch(batch, log)
		if !ok {
			return results
		}
		results = append(results, result)
	}
	batch.Commit()
	return results
}

// applyInBatch applies a batchable entry to a batch, and returns false if it fails. It
// does not report the failure: Apply applies the entry again and does that.
func (f *FSM) applyInBatch(to writer, log *raft.Log) (result any, ok bool) {
	defer func() {
		if recover() != nil {
			ok = false
		}
	}()
	t, body, _ := wire.Split(log.Data) // isBatchable has checked the error
	result, err := f.write(to, appliers[t&^wire.IgnoreUnknownTypeFlag], t, log, body)
	_, refused := result.(error)
	return result, err == nil && !refused
}
