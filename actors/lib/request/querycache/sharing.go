package querycache

import (
	"context"
	"errors"
	"slices"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
)

// Callers with different policies mostly get the same answer to a read, because their policies agree about the names in it. Such
// classes share a query. After each evaluation, a class stays with the query only if all decisions of the evaluation are the same
// for it (acl.Decisions). Otherwise it gets another query.

// maxOffered is how many queries for a read are offered to other classes. A class that none of them suits has its own.
const maxOffered = 8

// suits reports whether the answer is that of a class, too.
func (a *Answer) suits(class acl.Class) bool { return a.class == class || a.decisions.HoldFor(class) }

// AnswerFor is Answer for a client of a class. It also returns the query that the client uses from now on, which is another one if
// this one no longer suits the class.
func (q *Query) AnswerFor(ctx context.Context, class acl.Class, index uint64) (*Query, *Answer) {
	a := q.Answer(ctx, index)
	if q.private() || a.suits(class) || ctx.Err() != nil || errors.Is(a.Err, endpoint.ErrFilterTime) {
		return q, a
	}
	id := key{Reader{Class: class}, q.key.read}
	for _, offered := range q.table.offeredFor(id.read) {
		if offered == q {
			continue
		}
		offered.shared.Store(true)
		if a := offered.Answer(ctx, index); a.suits(class) && q.table.share(id, offered) {
			return offered, a
		}
	}
	own := q.table.own(id, q)
	return own, own.Answer(ctx, index)
}

func (t *Table) offeredFor(read string) []*Query {
	t.sharing.Lock()
	defer t.sharing.Unlock()
	return slices.Clone(t.offered[read])
}

// add returns the query for a key that has none: another class's, which AnswerFor checks, or a new one.
func (t *Table) add(id key, next *Query) *Query {
	t.sharing.Lock()
	defer t.sharing.Unlock()
	if q, ok := t.queries.Load(id); ok {
		return q.(*Query)
	}
	if offered := t.offered[id.read]; len(offered) > 0 && id.reader.limited() && t.shareLocked(id, offered[0]) {
		return offered[0]
	}
	t.store(id, next)
	return next
}

// share has a class use the query of another one. It returns false if the table has evicted the query.
func (t *Table) share(id key, q *Query) bool {
	t.sharing.Lock()
	defer t.sharing.Unlock()
	return t.shareLocked(id, q)
}

func (t *Table) shareLocked(id key, q *Query) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.evicted {
		return false
	}
	q.shared.Store(true)
	if id != q.key && !slices.Contains(q.others, id.reader) {
		q.others = append(q.others, id.reader)
	}
	if _, there := t.queries.Swap(id, q.touch()); !there {
		t.countKey()
	}
	return true
}

// own gives a class a query of its own for the read of another query.
func (t *Table) own(id key, like *Query) *Query {
	t.sharing.Lock()
	defer t.sharing.Unlock()
	if q, ok := t.queries.Load(id); ok && q.(*Query).key == id {
		return q.(*Query)
	}
	q := &Query{table: t, key: id, read: like.read, args: like.args}
	t.store(id, q)
	return q
}

// store adds a query under its own key. The caller holds the lock.
func (t *Table) store(id key, q *Query) {
	if _, there := t.queries.Swap(id, q.touch()); !there {
		t.countKey()
	}
	t.clock.Add(1)
	if offered := t.offered[id.read]; id.reader.limited() && len(offered) < maxOffered {
		t.offered[id.read] = append(offered, q)
	}
}

// limited reports whether the reader is a class whose evaluations make decisions.
func (r Reader) limited() bool { return !r.Caller.Known() && !acl.Unlimited(r.Class.Rights()) }

// remove removes an evicted query, for all classes that use it.
func (t *Table) remove(q *Query) {
	t.sharing.Lock()
	defer t.sharing.Unlock()
	t.removeKeys(q, append(q.others, q.key.reader))
	offered := slices.DeleteFunc(t.offered[q.key.read], func(o *Query) bool { return o == q })
	if t.offered[q.key.read] = offered; len(offered) == 0 {
		delete(t.offered, q.key.read)
	}
}

// removeKeys removes the keys that lead these readers to a query. The caller holds the lock.
func (t *Table) removeKeys(q *Query, readers []Reader) {
	for _, reader := range readers {
		if t.queries.CompareAndDelete(key{reader, q.key.read}, q) {
			t.count.Add(-1)
		}
	}
}
