package tables

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// question is one that a reader can ask. It goes to the rows with certain fields in an index.
type question struct {
	index string
	args  []string
	first bool
}

func (r *row) String() string { return fmt.Sprintf("%q named %q", r.id, r.name) }

// answer is an answer to a question, with the rows themselves: a replaced row is another answer.
type answer struct {
	rows   []*row
	watch  Watch
	early  <-chan struct{} // made before the next write; nil: made later
	coarse bool            // writes that do not change the answer may close the channel
}

func (q *question) ask(tx *Txn) *answer {
	if q.first {
		found, w := tx.First(things, q.index, q.args...)
		if found == nil {
			return &answer{watch: w}
		}
		return &answer{rows: []*row{found.(*row)}, watch: w}
	}
	all, w := tx.Get(things, q.index, q.args...)
	return &answer{rows: collect(all), watch: w}
}

// near reports whether an ID and the question begin with the same byte.
func (q *question) near(id string) bool {
	return q.args[0] == "" || id != "" && id[0] == q.args[0][0]
}

func collect(all iter.Seq[any]) (rows []*row) {
	for r := range all {
		rows = append(rows, r.(*row))
	}
	return rows
}

// model has the rows by ID, and finds them by looking at each.
type model map[string]*row

func idOf(r *row) []string { return strings.SplitN(r.id, "/", 2) }

// sorted returns the rows in the order of the keys that keys returns, without those that match refuses. A key is a
// list of fields.
func (m model) sorted(keys func(*row) [][]string, match func(key []string) bool) []*row {
	type entry struct {
		key []string
		row *row
	}
	var found []entry
	for _, r := range m {
		for _, key := range keys(r) {
			if match(key) {
				found = append(found, entry{key, r})
			}
		}
	}
	slices.SortFunc(found, func(a, b entry) int {
		return cmp.Or(slices.Compare(a.key, b.key), slices.Compare(idOf(a.row), idOf(b.row)))
	})
	var rows []*row
	for _, e := range found {
		rows = append(rows, e.row)
	}
	return rows
}

func (m model) ask(q *question) []*row {
	name, prefix := strings.CutSuffix(q.index, Prefix)
	args, keys := q.args, func(r *row) [][]string { return [][]string{idOf(r)} }
	switch name {
	case byOpen:
		prefix = prefix || !q.first
		keys = func(r *row) [][]string { return [][]string{{r.id}} }
	case byName:
		args = []string{strings.ToLower(q.args[0])}
		keys = func(r *row) [][]string {
			if r.name == "" {
				return nil
			}
			return [][]string{{strings.ToLower(r.name)}}
		}
	case byWord:
		keys = func(r *row) (all [][]string) {
			for _, w := range slices.Compact(slices.Sorted(slices.Values(strings.Fields(r.name)))) {
				all = append(all, []string{w})
			}
			return all
		}
	}
	last := len(args) - 1
	rows := m.sorted(keys, func(key []string) bool {
		switch {
		case q.first && q.index == name && (name == byID || name == byOpen):
			return slices.Equal(key, args)
		case prefix:
			return len(key) >= last && slices.Equal(key[:last], args[:last]) && (args[last] == "" || len(key) > last && strings.HasPrefix(key[last], args[last]))
		default:
			return len(key) > last && slices.Equal(key[:last+1], args)
		}
	})
	if q.first && len(rows) > 1 {
		rows = rows[:1]
	}
	return rows
}

// check compares the questions that are not about a single index.
func (m model) check(t *testing.T, tx *Txn, text string) {
	t.Helper()
	ids := func(r *row) [][]string { return [][]string{idOf(r)} }
	all := m.sorted(ids, func([]string) bool { return true })
	from := strings.SplitN(text, "/", 2)
	if got, want := collect(tx.From(things, from...)), m.sorted(ids, func(id []string) bool { return slices.Compare(id, from) >= 0 }); !slices.Equal(got, want) {
		t.Fatalf("from %q: %v, want %v", text, got, want)
	}
	var last, longest *row
	if len(all) > 0 {
		last = all[len(all)-1]
	}
	for _, r := range all {
		if strings.HasPrefix(text, r.id) && (longest == nil || len(r.id) > len(longest.id)) {
			longest = r
		}
	}
	if got, _ := tx.Last(things).(*row); got != last || tx.Len(things) != len(all) {
		t.Fatalf("the last of %d rows is %v, want %v of %d", tx.Len(things), got, last, len(all))
	}
	if got, _ := tx.Longest(things, byOpen, text).(*row); got != longest {
		t.Fatalf("the longest that %q begins with: %v, want %v", text, got, longest)
	}
}

// held is a state that is still read while later writes go on.
type held struct {
	tx      *Txn
	model   model
	answers map[*question]*answer
}

// hold asks all questions about the newest state, which is that of the model.
func hold(t *testing.T, db *DB, m model, questions []*question, random *rand.Rand) *held {
	t.Helper()
	s := &held{tx: db.Read(), model: m, answers: map[*question]*answer{}}
	ids := slices.Collect(maps.Keys(m))
	for _, q := range questions {
		a := q.ask(s.tx)
		if want := m.ask(q); !slices.Equal(a.rows, want) {
			t.Fatalf("%+v: %v, want %v", *q, a.rows, want)
		}
		if random.IntN(2) == 0 {
			a.early = a.watch.Channel()
		}
		a.coarse = !strings.HasPrefix(q.index, byOpen) || !slices.ContainsFunc(ids, q.near)
		s.answers[q] = a
	}
	return s
}

// check checks the answers after a write to the rows with these IDs. It returns how many answers are others now, and
// how many channels had to stay open.
func (s *held) check(t *testing.T, newest *Txn, written []string) (changed, open int) {
	t.Helper()
	for q, was := range s.answers {
		if again := q.ask(s.tx).rows; !slices.Equal(again, was.rows) {
			t.Fatalf("%+v: an old state has changed from %v to %v", *q, was.rows, again)
		}
		was.coarse = was.coarse || slices.ContainsFunc(written, q.near)
		if !slices.Equal(was.rows, q.ask(newest).rows) {
			changed++
			if was.early != nil && !isClosed(was.early) || !isClosed(was.watch.Channel()) {
				t.Fatalf("%+v: nobody has noticed the change of %v", *q, was.rows)
			}
		} else if was.early != nil && (was.watch.row || !was.coarse) {
			open++
			if isClosed(was.early) {
				t.Fatalf("%+v: a change was reported, but the answer still is %v", *q, was.rows)
			}
		}
	}
	return changed, open
}

// TestLikeModel asks random questions between random writes, and compares the answers with those of a model. Each
// state must stay as it was. When an answer changes, its channel must be closed, no matter when it was made. The
// channel of a row must be open while the row is there, and that of other answers while no write comes near them.
func TestLikeModel(t *testing.T) {
	tier.Long(t)
	random := rand.New(rand.NewPCG(3, 4))
	word := func(most int) string {
		text := make([]byte, random.IntN(most+1))
		for i := range text {
			text[i] = "aabbA// \x00\x01"[random.IntN(10)]
		}
		return string(text)
	}
	var questions []*question
	for _, index := range []string{byID, byID + Prefix, byHalf, byName, byName + Prefix, byOpen, byOpen + Prefix, byWord, byWord + Prefix} {
		for range 12 {
			args := []string{word(4)}
			if strings.HasPrefix(index, byID) && random.IntN(4) > 0 {
				args = []string{strings.ReplaceAll(word(2), "/", ""), word(2)}
			}
			questions = append(questions, &question{index, args, false}, &question{index, args, true})
		}
	}
	db, now, states := newDB(), model{}, []*held(nil)
	changed, open := 0, 0
	for range 500 {
		states = append(states, hold(t, db, now, questions, random))
		states = states[max(0, len(states)-6):]
		var written []string
		now, written = changeAtRandom(db, now, random, word, func() { // somebody begins to watch during the write
			for _, a := range states[random.IntN(len(states))].answers {
				if a.early == nil && random.IntN(8) == 0 {
					a.watch.Channel()
				}
			}
		})
		for _, s := range states {
			s.model.check(t, s.tx, word(5))
			c, o := s.check(t, db.Read(), written)
			changed, open = changed+c, open+o
		}
	}
	if changed < 1000 || open < 1000 {
		t.Errorf("%d answers have changed, %d channels had to stay open", changed, open)
	}
}

// changeAtRandom commits or aborts a write, which may change rows while it iterates over them. It returns the model
// after that, and the IDs of the rows that have changed.
func changeAtRandom(db *DB, before model, random *rand.Rand, word func(int) string, meanwhile func()) (after model, written []string) {
	tx, after := db.Write(), maps.Clone(before)
	remove := func(id string) {
		if after[id] != nil {
			written = append(written, id)
		}
		tx.Delete(things, &row{id: id})
		delete(after, id)
	}
	insert := func() {
		r := &row{word(4), word(4)}
		tx.Insert(things, r)
		after[r.id], written = r, append(written, r.id)
	}
	for range 1 + random.IntN(5) {
		switch random.IntN(8) {
		case 0, 1:
			remove(word(4))
		case 2:
			rows, _ := tx.Get(things, byOpen+Prefix, word(3))
			for r := range rows {
				remove(r.(*row).id)
			}
		case 3:
			rows, _ := tx.Get(things, byOpen+Prefix, word(3))
			for r := range rows {
				if random.IntN(2) == 0 {
					remove(r.(*row).id)
				}
				insert()
			}
		default:
			insert()
		}
		meanwhile()
	}
	if random.IntN(4) == 0 {
		tx.Abort()
		return before, nil
	}
	tx.Commit()
	return after, written
}

// TestWatchWhileWriting has readers wait for each change of a row, while a writer changes it and its neighbours. None
// may wait for ever.
func TestWatchWhileWriting(t *testing.T) {
	const last = 3000
	db := newDB()
	write(db, &row{"a/1", "0"})
	var readers sync.WaitGroup
	for i := range 4 {
		readers.Go(func() {
			for seen := 0; seen < last; {
				tx := db.Read()
				found, w := tx.First(things, byOpen, "a/1")
				if i%2 == 0 {
					_, w = tx.Get(things, byOpen+Prefix, "a")
				}
				n, err := strconv.Atoi(found.(*row).name)
				if err != nil || n < seen {
					t.Errorf("%d after %d: %v", n, seen, err)
					return
				}
				if seen = n; seen < last {
					<-w.Channel()
				}
			}
		})
	}
	for i := range last {
		write(db, &row{"a/" + strconv.Itoa(2+i%20), ""})
		write(db, &row{"a/1", strconv.Itoa(i + 1)})
		remove(db, &row{id: "a/" + strconv.Itoa(2+i%7)})
	}
	readers.Wait()
}
