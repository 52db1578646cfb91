package fair

// shares counts the units of a limit that each caller holds. Urgent callers fall back on a small second tier. It is counted
// separately, so a flood of urgent requests takes no more from other callers than any other flood.
type shares struct{ common, urgent tier }

func newShares(limit int) shares {
	return shares{common: tier{limit: limit}, urgent: tier{limit: limit/16 + 1}}
}

// Capacity returns the most units that all callers together can hold under a limit.
func Capacity(limit int) int {
	s := newShares(limit)
	return s.common.capacity() + s.urgent.capacity()
}

func (s *shares) used() int { return s.common.used + s.urgent.used }

func (s *shares) held(c Caller) int { return s.common.held[c] + s.urgent.held[c] }

func (s *shares) take(c Caller) bool {
	if !c.Urgent {
		return s.common.take(c)
	}
	return s.held(c) < s.common.limit && (s.common.take(c) || s.urgent.take(c))
}

func (s *shares) release(c Caller) {
	if c.Urgent && s.urgent.held[c] > 0 {
		s.urgent.release(c)
	} else {
		s.common.release(c)
	}
}

// tier grants every request up to its limit. Beyond it lies a reserve of a quarter, and a caller gets another unit only while it
// holds less than four times what is still free. The heaviest caller is therefore rejected first, and as units are returned, all
// busy callers approach equal shares. Network switches divide their buffers by this rule (Choudhury and Hahne, "Dynamic queue length
// thresholds for shared-memory packet switches", 1998).
type tier struct {
	limit, used int
	held        map[Caller]int
}

func (t *tier) capacity() int { return t.limit + (t.limit+3)/4 }

func (t *tier) take(c Caller) bool {
	held := t.held[c]
	if held >= t.limit+4*min(t.limit-t.used, 0) {
		return false
	}
	if t.held == nil {
		t.held = map[Caller]int{}
	}
	t.held[c] = held + 1
	t.used++
	return true
}

func (t *tier) release(c Caller) {
	t.used--
	if held := t.held[c] - 1; held > 0 {
		t.held[c] = held
	} else {
		delete(t.held, c)
	}
}
