package supervisor

import (
	"slices"
	"time"

	"github.com/actor-consul/consul/messages"
)

// A hang is measured in samples rather than by the clock, so a pause of the whole process counts as one sample.
const (
	sampleInterval = time.Second
	// maxSampleDelay is how late a sample may be before the process counts as starved of CPU time.
	maxSampleDelay = 250 * time.Millisecond

	hungAfter    = 10 // samples in one message until the actor is reported
	handOverAt   = 2  // further samples until a leader transfers leadership
	maxHandOvers = 3  // for one hang: if every server hangs, leadership must not circulate forever
	exitAt       = 50 // further samples until the agent may exit
	exitEvery    = 20 // samples between the turns of two servers to exit; enough for one to stop
)

// hangPolicy is what an actor's hang means for the agent.
type hangPolicy int

const (
	exitOnHang     hangPolicy = iota
	handOverOnHang            // the actor has leader duties: a leader transfers leadership before it exits
	reportHang                // exiting would not help, or would do more harm
)

// hangState follows one hang of an actor.
type hangState struct {
	samples      int // since the actor was reported, without those during which it had an excuse
	handOvers    int
	nextHandOver int // in samples
}

// remedy is what the root does about a hang.
type remedy int

const (
	noRemedy remedy = iota
	handOver
	considerExit
)

// advance counts a sample, and returns the remedy that is due. canHandOver is set on a leader that has other voters.
func (h *hangState) advance(policy hangPolicy, canHandOver bool) remedy {
	h.samples++
	switch {
	case policy == reportHang:
	case h.samples >= exitAt && (h.samples-exitAt)%exitEvery == 0:
		return considerExit
	case policy == handOverOnHang && canHandOver && h.handOvers < maxHandOvers && h.samples >= max(handOverAt, h.nextHandOver):
		h.handOvers, h.nextHandOver = h.handOvers+1, h.samples+hungAfter
		return handOver
	}
	return noRemedy
}

// turn returns how often considerExit was due before.
func (h *hangState) turn() int { return (h.samples - exitAt) / exitEvery }

// exitTurn returns the first turn in which a voter may exit. Servers that hang for a common cause take turns, the leader first, so
// that each sees whether the previous one is back.
func exitTurn(voters []messages.RaftServer, self, leader string) int {
	if self == leader {
		return 0
	}
	turn := 1
	for _, v := range voters {
		if v.ID < self {
			turn++
		}
	}
	return turn
}

func votersOf(peers []messages.RaftServer) []messages.RaftServer {
	return slices.DeleteFunc(slices.Clone(peers), func(p messages.RaftServer) bool { return !p.Voter })
}
