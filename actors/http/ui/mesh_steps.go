package ui

// stepTitles name the columns of a map.
var stepTitles = [...]string{"Entry", "1 step in", "2 steps in", "3 steps in", "Innermost"}

const maxSteps = len(stepTitles)

// assignSteps gives each service its column, and returns the number of columns. The first column has the services that nothing calls,
// such as gateways. If the columns suffice, every service is behind all its callers. Otherwise its column is its distance from the first.
func assignSteps(all []*spot) (columns int) {
	if !stepsBehindCallers(all) {
		stepsByDistance(all)
	}
	for _, s := range all {
		columns = max(columns, s.step+1)
	}
	return columns
}

// stepsBehindCallers puts each service behind its last caller. It fails if services call each other in a circle, or in too long a row.
func stepsBehindCallers(all []*spot) bool {
	open, done := make(map[*spot]int, len(all)), entrySpots(all)
	for i := 0; i < len(done); i++ {
		for _, to := range done[i].To {
			if to.step = max(to.step, done[i].step+1); to.step >= maxSteps {
				return false
			}
			if open[to]++; open[to] == len(to.Callers) {
				done = append(done, to)
			}
		}
	}
	return len(done) == len(all)
}

// stepsByDistance puts each service behind its first caller. A circle that nothing else calls begins in the first column.
func stepsByDistance(all []*spot) {
	seen := make(map[*spot]bool, len(all))
	spread := func(queue ...*spot) {
		for _, s := range queue {
			s.step, seen[s] = 0, true
		}
		for i := 0; i < len(queue); i++ {
			for _, to := range queue[i].To {
				if !seen[to] {
					to.step, seen[to] = min(queue[i].step+1, maxSteps-1), true
					queue = append(queue, to)
				}
			}
		}
	}
	spread(entrySpots(all)...)
	for _, s := range all {
		if !seen[s] && len(s.To) > 0 {
			spread(s)
		}
	}
}

// entrySpots returns the services that nothing calls.
func entrySpots(all []*spot) (found []*spot) {
	for _, s := range all {
		if len(s.Callers) == 0 {
			found = append(found, s)
		}
	}
	return found
}
