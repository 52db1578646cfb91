package raft

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages"
)

func TestReplacement(t *testing.T) {
	old, next, failed := server("a", "bootstrap=1"), server("b", "bootstrap=1"), server("b", "bootstrap=1")
	failed.Status = messages.MemberFailed
	for name, tt := range map[string]struct {
		voters  string
		members []messages.Member
		want    string
	}{
		"promoted":            {"a b", []messages.Member{old, next}, "node-b"},
		"not_added_yet":       {"a", []messages.Member{old, next}, "node-b"},
		"with_a_read_replica": {"a b", []messages.Member{old, next, server("c", "read_replica=1")}, "node-b"},
		"alone":               {"a", []messages.Member{old}, ""},
		"growing_cluster":     {"a b", []messages.Member{old, server("b")}, ""},
		"its_second_server":   {"a b", []messages.Member{server("a"), next}, ""},
		"third_server_joins":  {"a b", []messages.Member{old, next, server("c", "bootstrap=1")}, ""},
		"third_voter_is_down": {"a b c", []messages.Member{old, next}, ""},
		"has_failed":          {"a b", []messages.Member{old, failed}, ""},
		"another_cluster":     {"a", []messages.Member{old, server("b", "bootstrap=1", "cluster=theirs")}, ""},
		"separate_consul":     {"a", []messages.Member{old, server("b", "bootstrap=1", "ft_fs=1")}, ""},
		"self_has_no_vote":    {"b", []messages.Member{old, next}, ""},
	} {
		var peers []messages.RaftServer
		for id := range strings.FieldsSeq(tt.voters) {
			peers = append(peers, messages.RaftServer{ID: id, Voter: true})
		}
		got, voter := Replacement("a", peers, &messages.PoolView{Cluster: "ours", Members: tt.members})
		if got != tt.want || voter != (tt.want != "" && tt.voters == "a b") {
			t.Errorf("%s: got %q (voter: %t), want %q", name, got, voter, tt.want)
		}
	}
}
