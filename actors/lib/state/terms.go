package state

import "slices"

// maxTerms is how many Raft terms a store remembers.
const maxTerms = 64

// termStart records that the log entries after an index belong to a term.
type termStart struct{ after, term uint64 }

// SetTerm records the Raft term of the following writes. It must not be called during a batch.
func (s *Store) SetTerm(term uint64) {
	all := *s.terms
	if len(all) == 0 || all[len(all)-1].term != term {
		s.terms = new(slices.Concat(all[max(0, len(all)+1-maxTerms):], []termStart{{s.View().LogIndex(), term}}))
	}
}

// LogIndex returns the view's position in the Raft log. Unlike LastIndex, it does not decrease when a snapshot is restored.
func (v *View) LogIndex() uint64 { return max(v.index, v.replaced.before) }

// TermAt returns the term at a LogIndex, or 0 if it is unknown. A recovery reuses the indexes of lost writes, but in a different term.
func (v *View) TermAt(index uint64) uint64 {
	for _, t := range slices.Backward(*v.terms) {
		if t.after < index {
			return t.term
		}
	}
	return 0
}
