package acl

import (
	"cmp"
	"slices"
	"strings"
)

// grade is the level of a rule as a number: each one includes those below it.
type grade uint8

const (
	noGrade grade = iota // no rule
	denied
	readable
	listable
	writable
)

func gradeOf(a Access) grade {
	switch a {
	case Deny:
		return denied
	case Read, ReadPrefix, ReadAll:
		return readable
	case List, ListPrefix:
		return listable
	case Write, WritePrefix, WriteAny:
		return writable
	}
	return noGrade
}

// grant is what a rule gives for a name.
type grant struct {
	grade  grade
	source int32 // the index of the rule in Authorizer.sources
}

// beats reports whether g decides when both are for the same name. Deny beats all, else more
// beats less.
func (g grant) beats(other grant) bool {
	if g.grade == denied || other.grade == denied {
		return g.grade == denied && other.grade != denied
	}
	return g.grade > other.grade
}

// ruleset holds the merged rules for the names of one resource. It does not change, and a look-up
// allocates nothing.
type ruleset struct {
	entries []entry // sorted by name

	least grant // the lowest of all rules
	most  grant // the highest of all rules
	all   grant // the rule for the prefix "", which covers all names that no other rule covers
}

// entry holds the rules that name one name.
type entry struct {
	name   string
	exact  grant // for the name itself
	prefix grant // for all names that begin with it
	above  int32 // the entry with the longest name that this name begins with; -1: none
}

// merge adds a rule. The order in which rules are merged does not matter.
func merge(rules map[string]*entry, name string, prefix bool, g grant) {
	e := rules[name]
	if e == nil {
		e = &entry{name: name}
		rules[name] = e
	}
	old := &e.exact
	if prefix {
		old = &e.prefix
	}
	if g.beats(*old) {
		*old = g
	}
}

func newRuleset(rules map[string]*entry) ruleset {
	s := ruleset{entries: make([]entry, 0, len(rules))}
	for _, e := range rules {
		s.entries = append(s.entries, *e)
	}
	slices.SortFunc(s.entries, func(a, b entry) int { return cmp.Compare(a.name, b.name) })
	for i := range s.entries {
		e := &s.entries[i]
		e.above = int32(i) - 1
		for e.above >= 0 && !strings.HasPrefix(e.name, s.entries[e.above].name) {
			e.above = s.entries[e.above].above
		}
		for _, g := range []grant{e.exact, e.prefix} {
			if g.grade == noGrade {
				continue
			}
			if s.least.grade == noGrade || g.grade < s.least.grade {
				s.least = g
			}
			if g.grade > s.most.grade {
				s.most = g
			}
		}
		if e.name == "" {
			s.all = e.prefix
		}
	}
	return s
}

// search returns the index of a name, or the one where it would stand.
func (s *ruleset) search(name string) (i int, found bool) {
	low, high := 0, len(s.entries)
	for low < high {
		middle := int(uint(low+high) / 2)
		switch c := strings.Compare(s.entries[middle].name, name); {
		case c == 0:
			return middle, true
		case c < 0:
			low = middle + 1
		default:
			high = middle
		}
	}
	return low, false
}

// find returns the rule that decides about a name: the exact rule, else that for the longest
// prefix.
func (s *ruleset) find(name string) grant {
	i, found := s.search(name)
	if found && s.entries[i].exact.grade != noGrade {
		return s.entries[i].exact
	}
	return s.findPrefix(name, i, found)
}

// findPrefix returns the rule for the longest prefix of name, given what search returned for it.
// If the name has no entry, every prefix of it is a prefix of the entry before its place, too.
func (s *ruleset) findPrefix(name string, i int, found bool) grant {
	if !found {
		i--
	}
	for i >= 0 {
		e := &s.entries[i]
		if e.prefix.grade != noGrade && strings.HasPrefix(name, e.name) {
			return e.prefix
		}
		i = int(e.above)
	}
	return grant{}
}

// findBelow returns the rule that decides whether everything below a prefix may be accessed at a grade: the
// first rule below it that forbids it, else the rule for the longest prefix. An exact rule for
// the prefix itself gives no right to what is below it.
func (s *ruleset) findBelow(prefix string, need grade) grant {
	i, found := s.search(prefix)
	base := s.findPrefix(prefix, i, found)
	if base.grade != noGrade && base.grade < need {
		return base
	}
	for _, e := range s.entries[i:] {
		if !strings.HasPrefix(e.name, prefix) {
			break
		}
		for _, g := range []grant{e.exact, e.prefix} {
			if g.grade != noGrade && g.grade < need {
				return g
			}
		}
	}
	return base
}

// findAny returns the rule that decides whether anything may be accessed at a grade.
func (s *ruleset) findAny(need grade) grant {
	if s.most.grade >= need {
		return s.most
	}
	return s.all
}

// findEvery returns the rule that decides whether everything may be accessed at a grade. Without
// one, the default policy decides.
func (s *ruleset) findEvery(need grade) grant {
	if s.least.grade != noGrade && s.least.grade < need {
		return s.least
	}
	return s.all
}
