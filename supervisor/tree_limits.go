package supervisor

// waitingSize is the memory of a request that waits: a client of a client agent, or an agent at a server.
const waitingSize = 40 << 10

// waiting returns how many requests one listener may have in flight: most, or fewer if half of the memory is not
// enough for them.
func (b *builder) waiting(most int) int {
	if b.cfg.Memory == 0 {
		return most
	}
	return min(most, int(b.cfg.Memory/2/waitingSize))
}
