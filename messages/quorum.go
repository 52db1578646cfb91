package messages

import "slices"

// Quorum divides the voters of a peer set into working and failed servers. Every decision about a remaining quorum uses it.
type Quorum struct{ Working, Down []RaftServer }

// QuorumOf divides the voters among peers.
func QuorumOf(peers []RaftServer, works func(RaftServer) bool) (q Quorum) {
	for _, p := range peers {
		switch {
		case !p.Voter:
		case works(p):
			q.Working = append(q.Working, p)
		default:
			q.Down = append(q.Down, p)
		}
	}
	return q
}

// Voters returns the number of voters.
func (q Quorum) Voters() int { return len(q.Working) + len(q.Down) }

// Size returns how many voters must agree.
func (q Quorum) Size() int { return q.Voters()/2 + 1 }

// Holds reports whether the working voters can elect a leader and commit entries.
func (q Quorum) Holds() bool { return len(q.Working) >= q.Size() }

// Tolerance returns how many more voters can fail.
func (q Quorum) Tolerance() int { return max(0, len(q.Working)-q.Size()) }

// Without returns the quorum after a server has left the peer set or lost its vote.
func (q Quorum) Without(id string) Quorum {
	removed := func(p RaftServer) bool { return p.ID == id }
	return Quorum{slices.DeleteFunc(slices.Clone(q.Working), removed), slices.DeleteFunc(slices.Clone(q.Down), removed)}
}
