package snapshot

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/consul/api"
)

// TestFence gives the server one Raft state for each poll, and then checks a snapshot with index 100.
func TestFence(t *testing.T) {
	const running, stopped = "running", "stopped"
	leader, fenced := raftStats{"Leader", 2, 2, 90}, raftStats{"Candidate", 3, 2, 100}
	tests := []struct {
		name   string
		others []string
		polls  []raftStats
		want   string // a part of the error
	}{
		{"fenced", []string{stopped, stopped}, []raftStats{leader, leader, fenced}, ""},
		{"minority_of_five_runs", []string{stopped, stopped, stopped, running}, []raftStats{leader, fenced}, ""},
		{"elected_again_before_the_fence", []string{stopped, stopped}, []raftStats{{"Leader", 1, 1, 80}, leader, fenced}, ""},
		{"follower", []string{stopped, stopped}, []raftStats{fenced}, "needs the leader"},
		{"only_voter", nil, []raftStats{leader}, "only voter"},
		{"quorum_runs", []string{stopped, running}, []raftStats{leader, fenced}, running + " may be running"},
		{"another_leader_has_written", []string{stopped, stopped}, []raftStats{leader, {"Follower", 3, 3, 100}}, "elected a leader again"},
		{"leads_again", []string{stopped, stopped}, []raftStats{leader, fenced, {"Leader", 4, 2, 100}}, "elected a leader again"},
		{"leads_again_after_the_snapshot", []string{stopped, stopped}, []raftStats{leader, fenced, fenced, fenced, {"Leader", 4, 4, 120}}, "elected a leader again"},
		{"snapshot_is_behind", []string{stopped, stopped}, []raftStats{leader, {"Follower", 2, 2, 101}}, "has committed 101"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			peers := api.RaftConfiguration{Servers: []*api.RaftServer{{Address: "self", Voter: true}, {Address: running}}}
			for _, address := range tt.others {
				peers.Servers = append(peers.Servers, &api.RaftServer{Address: address, Voter: true})
			}
			var polls atomic.Int32
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch r.URL.Path {
				case "/v1/status/leader":
					fmt.Fprint(w, `"self"`)
				case "/v1/agent/self":
					s := tt.polls[min(int(polls.Add(1)), len(tt.polls))-1]
					fmt.Fprintf(w, `{"Stats":{"raft":{"state":%q,"term":"%d","last_log_term":"%d","commit_index":"%d"}}}`, s.State, s.Term, s.LastLogTerm, s.CommitIndex)
				default:
					_ = json.NewEncoder(w).Encode(peers)
				}
			}))
			defer server.Close()
			agent, err := api.NewClient(&api.Config{Address: server.URL})
			if err != nil {
				t.Fatal(err)
			}
			f := &fence{agent: agent, probe: probeByName}
			if err = f.await(t.Context(), func(string) {}); err == nil {
				err = f.verify(t.Context(), 100)
			}
			if err == nil {
				f.self = stopped
				if int(polls.Load()) < len(tt.polls) { // the server keeps running
					f.self = running
				}
				err = f.awaitStop(t.Context(), 100)
			}
			if (err == nil) != (tt.want == "") || !strings.Contains(fmt.Sprint(err), tt.want) {
				t.Errorf("got %v, want %q", err, tt.want)
			}
		})
	}
}

func TestProbePort(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	closed, err := net.Dial("tcp", listener.Addr().String()) // reserves a port on which nothing listens
	if err != nil {
		t.Fatal(err)
	}
	defer closed.Close()
	for address, want := range map[string]portState{listener.Addr().String(): portOpen, closed.LocalAddr().String(): portClosed} {
		if got := probePort(t.Context(), address); got != want {
			t.Errorf("%s: got %d, want %d", address, got, want)
		}
	}
}

// silentAgent never responds.
type silentAgent struct{}

func (silentAgent) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestFenceWithSilentServers(t *testing.T) {
	for servers, want := range map[string]int{ // the leader comes first
		"stopped silent silent": 2, "stopped stopped silent": 1, "silent stopped stopped": 1, "silent silent silent": 3,
		"stopped stopped stopped": 0, "stopped stopped stopped stopped silent": 0, "stopped stopped stopped running silent": 1,
	} {
		synctest.Test(t, func(t *testing.T) {
			agent, err := api.NewClient(&api.Config{Address: "agent.invalid:8500", HttpClient: &http.Client{Transport: silentAgent{}}})
			if err != nil {
				t.Fatal(err)
			}
			var peers []*api.RaftServer
			for address := range strings.FieldsSeq(servers) {
				peers = append(peers, &api.RaftServer{Address: address})
			}
			f := &fence{agent: agent, self: peers[0].Address, probe: probeByName}
			err = errors.Join(f.checkStopped(t.Context(), peers[1:]), f.awaitStop(t.Context(), 100))
			if err != nil || len(f.silent) != want {
				t.Errorf("%s: got %v and %d unconfirmed servers, want %d", servers, err, len(f.silent), want)
			}
		})
	}
}

func probeByName(_ context.Context, address string) portState {
	return map[string]portState{"self": portOpen, "running": portOpen, "stopped": portClosed, "silent": portSilent}[address]
}
