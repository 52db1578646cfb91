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

func TestReportMarksOnlySilentServers(t *testing.T) {
	s := setup{peers: "a b c", members: with("ab", server("c", failed))}.situation()
	s.health = assessHealth(nil, s.peers, s.pool, pollResult{}, s.conf, begin)
	servers := s.report().Servers
	if notPolled, silent := servers["bb"].Health, servers["cc"].Health; notPolled.Silent || notPolled.Healthy || !silent.Silent {
		t.Errorf("not polled: %+v; failed: %+v", notPolled, silent)
	}
}
