package fair

// shares counts the units of a limit that each caller holds.
//
// Up to the limit, every request is granted. Beyond it lies a reserve of a quarter, and a caller gets another unit only while it
// holds less than four times what is still free. The heaviest caller is therefore rejected first, and as units are returned, all
// busy callers approach equal shares. Network switches divide their buffers by this rule (Choudhury and Hahne, "Dynamic queue length
// thresholds for shared-memory packet switches", 1998).
type shares struct {
	limit, used int
	held        map[Caller]int
}

// Capacity returns the most units that all callers together can hold under a limit.
func Capacity(limit int) int { return limit + (limit+3)/4 + urgentReserve(limit) }

// urgentReserve is the part of the capacity that only urgent callers can use.
func urgentReserve(limit int) int { return limit/16 + 1 }

func (s *shares) take(c Caller) bool {
	threshold := s.limit + 4*(s.limit-s.used)
	if c.Urgent {
		threshold += 4 * urgentReserve(s.limit)
	}
	held := s.held[c]
	if held >= min(threshold, s.limit) {
		return false
	}
	if s.held == nil {
		s.held = map[Caller]int{}
	}
	s.held[c] = held + 1
	s.used++
	return true
}

// release returns how many units the caller still holds.
func (s *shares) release(c Caller) int {
	s.used--
	held := s.held[c] - 1
	if held > 0 {
		s.held[c] = held
	} else {
		delete(s.held, c)
	}
	return held
}
