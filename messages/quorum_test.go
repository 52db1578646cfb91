package messages

import "testing"

func TestQuorum(t *testing.T) {
	// Each letter is a server: w works, d is down, n does not vote. The first one is removed for without.
	tests := []struct {
		servers        string
		holds, without bool
		tolerance      int
	}{
		{"w", true, false, 0},
		{"ww", true, true, 0},
		{"wd", false, false, 0},
		{"dw", false, true, 0},
		{"www", true, true, 1},
		{"wwd", true, false, 0},
		{"nwdn", false, false, 0},
		{"wwwd", true, true, 0},
		{"wwwdd", true, false, 0},
		{"wwwwwn", true, true, 2},
	}
	for _, tt := range tests {
		var peers []RaftServer
		for i, kind := range tt.servers {
			peers = append(peers, RaftServer{ID: string(rune('0' + i)), Address: string(kind), Voter: kind != 'n'})
		}
		q := QuorumOf(peers, func(p RaftServer) bool { return p.Address != "d" })
		if q.Without("0").Holds() != tt.without || q.Holds() != tt.holds || q.Tolerance() != tt.tolerance {
			t.Errorf("%s: holds %t, without the first %t, tolerance %d; want %+v", tt.servers, q.Holds(), q.Without("0").Holds(), q.Tolerance(), tt)
		}
	}
}
