package raft

import "github.com/hashicorp/raft"

// soleVoter reports whether self is the only voter. It is then a quorum by itself.
func soleVoter(servers []raft.Server, self string) bool {
	votes := false
	for _, s := range servers {
		voter := s.Suffrage == raft.Voter
		if voter && string(s.ID) != self {
			return false
		}
		votes = votes || voter
	}
	return votes
}
