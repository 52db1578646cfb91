package autopilot

import "testing"

func TestReportShowsAnnouncedLeave(t *testing.T) {
	s := setup{peers: "a b c", members: live("abc")}.situation()
	staying, leaving := s.peers[1].ID, s.peers[2].ID
	s.health[leaving] = health{healthy: true, stats: stats{leaving: true}}
	servers := s.report().Servers
	if got := servers[staying].Server.NodeStatus + " " + servers[leaving].Server.NodeStatus; got != "alive leaving" {
		t.Errorf("got %q", got)
	}
}
