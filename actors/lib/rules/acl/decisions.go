package acl

import (
	"slices"
	"sync"
	"weak"
)

const (
	// maxDecisions is how many decisions are remembered for one read. Callers with different policies do not share the answer to
	// a read that asks for more.
	maxDecisions = 4096
	// maxVerdicts is for how many classes Decisions remembers whether they hold.
	maxVerdicts = 4096
)

// Decisions has the rights for which a read has asked, each with the decision. Every class for which all decisions are the same
// gets the same answer, although its policies are others.
type Decisions struct {
	anonymous  bool
	asked      []decision
	incomplete bool // the answer depends on more

	mu      sync.RWMutex
	holdFor map[weak.Pointer[Authorizer]]bool // what HoldFor has found; it must not keep deleted policies alive
}

type decision struct {
	right   Right
	allowed bool
}

// Record returns the rights of the class for one read, and the Decisions that the read makes. These are nil for a class that may
// do everything, because such a read asks for nothing.
func (c Class) Record() (Rights, *Decisions) {
	g, limited := c.Rights().(*Grant)
	if !limited {
		return Everything, nil
	}
	d := &Decisions{anonymous: c.anonymous}
	if explain := g.Explain; explain != nil {
		g.Explain = func(r Right) Decision {
			d.incomplete = true // it names a rule
			return explain(r)
		}
	}
	g.Rights = recorded{g.Rights, d}
	return g, d
}

// recorded adds each decision to a Decisions.
type recorded struct {
	rights Rights
	to     *Decisions
}

// Allows implements Rights.
func (r recorded) Allows(right Right) bool {
	allowed := r.rights.Allows(right)
	r.to.add(decision{right, allowed})
	return allowed
}

func (d *Decisions) add(next decision) {
	n := len(d.asked)
	switch {
	case d.incomplete || slices.Contains(d.asked[max(n-3, 0):], next): // a list asks for its service with each instance
	case n == maxDecisions:
		d.asked, d.incomplete = nil, true
	default:
		d.asked = append(d.asked, next)
	}
}

// Or returns previous if it has the same decisions: it knows already for which classes they hold.
func (d *Decisions) Or(previous *Decisions) *Decisions {
	if d != nil && previous != nil && d.anonymous == previous.anonymous && d.incomplete == previous.incomplete && slices.Equal(d.asked, previous.asked) {
		return previous
	}
	return d
}

// HoldFor reports whether all decisions are the same for a class.
func (d *Decisions) HoldFor(c Class) bool {
	rules, limited := c.rights.(*Authorizer)
	if d == nil || d.incomplete || c.anonymous != d.anonymous || !limited {
		return false
	}
	d.mu.RLock()
	hold, known := d.holdFor[rules.self]
	d.mu.RUnlock()
	if known {
		return hold
	}
	hold = !slices.ContainsFunc(d.asked, func(a decision) bool { return rules.Allows(a.right) != a.allowed })
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.holdFor == nil || len(d.holdFor) >= maxVerdicts {
		d.holdFor = map[weak.Pointer[Authorizer]]bool{}
	}
	d.holdFor[rules.self] = hold
	return hold
}

// Size returns roughly how many bytes of memory the decisions take.
func (d *Decisions) Size() int {
	if d == nil {
		return 0
	}
	return 64 * len(d.asked)
}
