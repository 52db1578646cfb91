package querycache

import (
	"context"
	"errors"
	"reflect"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/util/metric"
)

// maxEncodings is how many encodings of an answer are cached.
const maxEncodings = 8

// Answer is the result of one evaluation of a query. Its fields must not be changed.
type Answer struct {
	Reply any    // as evaluated: invoke fills in the fields that depend on the requester
	Err   error  // nil; endpoint.ErrNotFound, with which the reply is good; or a failure
	Index uint64 // of the reply

	// LastChange is the index of the last write that has changed the answer. It is smaller
	// than Index if the index of the reply also moves with other writes.
	LastChange uint64

	table      *Table
	watch      []<-chan struct{} // closed when the answer may have changed; empty: the answer cannot be reused
	abandoned  <-chan struct{}   // closed when a snapshot has replaced the state
	next       <-chan struct{}   // closed when there is a newer state
	stateIndex uint64            // of the state that gave the answer
	served     atomic.Bool       // see ServedBefore

	class     acl.Class      // for which the query was evaluated
	decisions *acl.Decisions // that the evaluation has made; nil: no other class uses the query

	counted  atomic.Int32 // see Count
	counters atomic.Pointer[[]metric.Counter]

	missingKeys bool // the answer is that there are no such keys

	mu        sync.Mutex
	encodings map[string]func() any
	bytes     int64 // that the table counts for this answer
	encoded   int64 // the part of them for encodings
	evicted   bool  // the table no longer counts this answer
}

// Current reports whether the newest state would give the same answer.
func (a *Answer) Current() bool {
	if a == nil || len(a.watch) == 0 {
		return false
	}
	switch newest := a.table.cfg.View(); {
	case newest.Next() == a.next:
		return true // there is no newer state yet, although the channels of the next one may have closed
	case newest.Abandoned() != a.abandoned:
		return false
	}
	for _, ch := range a.watch {
		select {
		case <-ch:
			return false
		default:
		}
	}
	return true
}

// RestoredSince reports whether a snapshot was restored between an earlier answer and this one. The
// indexes may then be smaller.
func (a *Answer) RestoredSince(was *Answer) bool { return a.abandoned != was.abandoned }

// ServedBefore returns false the first time that it is called for this answer, then true.
func (a *Answer) ServedBefore() bool { return a.served.Load() || a.served.Swap(true) }

// MissingKeys reports whether the answer is that there are no such keys.
func (a *Answer) MissingKeys() bool { return a.missingKeys }

// differs reports whether the clients that have seen the previous answer must be woken. It returns false if an
// object was missing, and still is, or if the read has failed again for the same reason.
func (a *Answer) differs(previous *Answer) bool {
	switch {
	case previous != nil && previous.Failed() && a.Failed():
		return a.Err.Error() != previous.Err.Error()
	case previous == nil, a.RestoredSince(previous), previous.Failed(), a.Failed():
		return true
	case previous.decisions != nil && a.decisions != previous.decisions:
		return true // the answer may no longer be that of other classes
	case a.Err != nil || previous.Err != nil:
		return (a.Err == nil) != (previous.Err == nil)
	default:
		return a.LastChange != previous.LastChange
	}
}

func (a *Answer) decided() *acl.Decisions {
	if a == nil {
		return nil
	}
	return a.decisions
}

// Failed reports whether the read has failed. A missing object (endpoint.ErrNotFound) is no failure.
func (a *Answer) Failed() bool { return a.Err != nil && !errors.Is(a.Err, endpoint.ErrNotFound) }

// wait blocks until there is a state that may give another answer, until one of the other channels closes, or until
// ctx ends. After a failure, any newer state may give another answer.
func (a *Answer) wait(ctx context.Context, others ...<-chan struct{}) error {
	if !a.Failed() {
		set := memdb.NewWatchSet()
		set.Add(a.abandoned)
		for _, ch := range others {
			set.Add(ch)
		}
		for _, ch := range a.watch {
			set.Add(ch)
		}
		if err := set.WatchCtx(ctx); err != nil {
			return err
		}
	}
	select {
	case <-a.next:
	case <-a.abandoned:
	case <-ctx.Done():
	}
	return ctx.Err()
}

// Encoded returns the cached result of Encoding, or nil if no requester has asked for it. It waits for an encoding in progress.
func (a *Answer) Encoded(name string) any {
	a.mu.Lock()
	cached := a.encodings[name]
	a.mu.Unlock()
	if cached == nil {
		return nil
	}
	return cached()
}

// An answer keeps its counters once it has been counted this often. Keeping one costs as much as several increments.
const (
	keepCountersAfter = 4
	counterSize       = 512 // bytes
)

// Count adds 1 to each counter that list returns. The list must be the same for all requesters of the answer.
func (a *Answer) Count(list func() []metric.Counter) {
	var counters []metric.Counter
	if kept := a.counters.Load(); kept != nil {
		counters = *kept
	} else if counters = list(); a.counted.Add(1) == keepCountersAfter {
		for i, c := range counters {
			counters[i] = c.Kept()
		}
		a.counters.Store(new(counters))
		a.account(len(counters)*counterSize, 0)
	}
	for _, c := range counters {
		c.Add(1)
	}
}

// Encoding returns the result of encode, such as the answer as JSON. encode runs once for all
// requesters that use the same name, and the result is cached as long as the answer. size is
// the approximate number of its bytes. If it is negative, the result is not cached.
func (a *Answer) Encoding(name string, encode func() (encoding any, size int)) any {
	once := sync.OnceValue(func() any {
		a.table.encoded.Add(1)
		metric.WatchEncoded.Add(1)
		encoding, size := encode()
		if size < 0 {
			a.mu.Lock()
			defer a.mu.Unlock()
			delete(a.encodings, name)
			return encoding
		}
		a.account(size, size)
		return encoding
	})
	a.mu.Lock()
	switch cached, ok := a.encodings[name]; {
	case ok:
		once = cached
	case a.encodings == nil:
		a.encodings = map[string]func() any{name: once}
	case len(a.encodings) < maxEncodings:
		a.encodings[name] = once
	}
	a.mu.Unlock()
	return once()
}

// account adds size to the bytes that the table counts for the answer. encoded is the part for an encoding.
func (a *Answer) account(size, encoded int) {
	a.mu.Lock()
	if a.evicted {
		a.mu.Unlock()
		return
	}
	a.bytes += int64(size)
	a.encoded += int64(encoded)
	a.mu.Unlock()
	if a.table.bytes.Add(int64(size)) > a.table.limit.Load() {
		a.table.makeRoom()
	}
}

// dropEncodings frees the encodings. They are made again when a client needs one.
func (a *Answer) dropEncodings() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.encodings = nil
	if !a.evicted {
		a.table.bytes.Add(-a.encoded)
		a.bytes, a.encoded = a.bytes-a.encoded, 0
	}
}

// evict subtracts the answer's bytes from the count of the table.
func (a *Answer) evict() {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.evicted {
		a.evicted = true
		a.table.bytes.Add(-a.bytes)
	}
}

// overhead is the approximate size of a query and its answer without the reply, in bytes.
const overhead = 1 << 10

// sizeOf returns the approximate size of a reply in bytes, without the values that it shares
// with the state.
func sizeOf(reply any) int {
	v := reflect.Indirect(reflect.ValueOf(reply))
	size := overhead
	if v.Kind() != reflect.Struct {
		return size
	}
	for _, f := range v.Fields() {
		switch f.Kind() {
		case reflect.Slice:
			size += f.Len() * int(f.Type().Elem().Size())
		case reflect.Map:
			size += f.Len() * 64
		}
	}
	return size
}
