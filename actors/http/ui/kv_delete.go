package ui

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// deletionView is the question before a key or a folder is deleted.
type deletionView struct {
	Name   string
	Folder bool
	With   string  // see withKeys
	Count  int     // keys to delete
	Some   []kvRow // the first of them
	Index  uint64  // of what the user sees
}

// maxNamed is how many keys the question before a deletion or an import names.
const maxNamed = 10

// askDeleteKey asks before a key is deleted.
func askDeleteKey(r *pageRequest) (any, error) {
	r.newest = true
	name, e, err := r.existingKey()
	if err != nil {
		return nil, err
	}
	r.freeze()
	row := kvRow{Path: name, Name: name, Entry: e, First: beginning(e)}
	return deletionView{Name: name, Count: 1, Some: []kvRow{row}, Index: e.ModifyIndex}, nil
}

// freeze ends the updates of a page: what a user agrees to must not change just before the click.
func (r *pageRequest) freeze() { r.reads = nil }

// deleteKey deletes a key if it is still the version that the user has seen.
func deleteKey(r *pageRequest) (string, error) {
	_, name := kvTarget(r.http)
	_, err := r.transact([]keyOp{{Verb: wire.KVDeleteCAS, Key: name, Index: r.typedIndex()}})
	var old *outdated
	if errors.As(err, &old) {
		return "", changedMeanwhile(name)
	}
	if err != nil {
		return "", err
	}
	r.done("Deleted " + visibleName(name))
	parent, _ := splitKey(name)
	return r.Key(parent, kvList), nil
}

// askDeleteFolder asks before all keys of a folder are deleted.
func askDeleteFolder(r *pageRequest) (any, error) {
	r.newest = true
	_, name := kvTarget(r.http)
	names, err := r.keys(name)
	if err != nil {
		return nil, err
	}
	if len(names) == 0 {
		return nil, r.noKey(name)
	}
	index := r.readIndex()
	return deletionView{Name: name, Folder: true, With: r.withKeys(name, names), Count: len(names), Index: index, Some: r.firstKeys(names)}, nil
}

// firstKeys returns the rows that a confirmation shows, and freezes the page.
func (r *pageRequest) firstKeys(names []string) (rows []kvRow) {
	for _, key := range names[:min(len(names), maxNamed)] {
		rows = append(rows, kvRow{Path: key, Name: key})
	}
	r.freeze()
	_ = r.preview(rows) // names are useful without their values
	return rows
}

// deleteFolder deletes the keys of a folder if they are still those that the user has seen.
func deleteFolder(r *pageRequest) (string, error) {
	_, name := kvTarget(r.http)
	names, err := r.keys(name)
	if err != nil {
		return "", err
	}
	seen := r.typedIndex()
	changed := r.readIndex() != seen
	if err := r.checkUTF8(name, names); err != nil {
		return "", err
	}
	var ops []keyOp
	err = r.entries(names, func(e *wire.DirEntry) bool {
		changed = changed || e.ModifyIndex > seen
		ops = append(ops, keyOp{Verb: wire.KVDeleteCAS, Key: e.Key, Index: e.ModifyIndex})
		return !changed
	})
	if err != nil {
		return "", err
	}
	if changed || len(ops) == 0 {
		return "", changedMeanwhile(name)
	}
	if err := r.dryRun(ops); err != nil {
		return "", err
	}
	if err := r.apply(ops, "deleted"); err != nil {
		return "", err
	}
	r.done("Deleted " + visibleName(name) + r.withKeys(name, names))
	parent, _ := splitKey(name[:max(len(name)-1, 0)])
	return r.Key(parent, kvList), nil
}

// withKeys returns the text that follows a folder's name, such as " with 2 keys". An empty folder is stored as a key, but contains none.
func (r *pageRequest) withKeys(folder string, names []string) string {
	switch {
	case r.hidden:
		return " with the " + count(len(names), "key") + " that your token can read"
	case len(names) == 1 && names[0] == folder:
		return ""
	}
	return " with " + count(len(names), "key")
}

// apply carries out operations in as few transactions as possible. One has all of them, or none, take effect. If
// there are several, those before a failure stay, and the error says so.
func (r *pageRequest) apply(ops []keyOp, done string) error {
	for from := 0; from < len(ops); {
		to, steps, size := from, 0, 0
		for ; to < len(ops); to++ {
			steps, size = steps+len(ops[to].expand()), size+opSize(ops[to])
			if to > from && (steps > maxOps || int64(size) > r.ui.cfg.MaxValue) {
				break
			}
		}
		if _, err := r.transact(ops[from:to]); err != nil {
			return interrupted(err, fmt.Sprintf("%d of %s were %s before that.", from, count(len(ops), "key"), done)+unconfirmed(err, done))
		}
		from = to
	}
	return nil
}

// interrupted explains why the next transaction of several has failed. before says what the others have done.
func interrupted(err error, before string) *Problem {
	p := *explain(err)
	var old *outdated
	if errors.As(err, &old) {
		p = Problem{Status: http.StatusConflict, Title: "Another client is writing here", Text: visibleName(old.key) + " was changed concurrently."}
	}
	p.Text = strings.TrimSuffix(p.Text, ".") + ". " + before
	return &p
}

// unconfirmed returns a sentence to append if a failed transaction may still have been applied.
func unconfirmed(err error, done string) string {
	if e, ok := errors.AsType[*apiError](err); ok && e.status >= http.StatusInternalServerError {
		return " The agent may have " + done + " some of the remaining keys without responding."
	}
	return ""
}

// opSize estimates what an operation adds to a transaction.
func opSize(op keyOp) int { return len(op.Key) + len(op.Value) + 100 }
