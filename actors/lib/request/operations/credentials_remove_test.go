package operations

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// accessToNode returns access to the agent n1, whose node ID is "current".
func accessToNode(client bool, status messages.RaftStatus) dispatch.Access {
	cfg := dispatch.Config{
		Datacenter: "dc1", Client: client, View: state.NewStore().View, Routes: new(messages.Published[messages.Routes]),
		Status: new(messages.Published[messages.RaftStatus]), LAN: new(messages.Published[messages.PoolView]),
		Call: func(context.Context, string, string, wire.Request, any) error { return nil },
	}
	cfg.Status.Publish(&status)
	cfg.LAN.Publish(&messages.PoolView{Local: "n1", Members: []messages.Member{{Name: "n1", Tags: map[string]string{"id": "current"}}}})
	return dispatch.New(cfg).As(acl.Token(""))
}

func TestAgentDoesNotForwardItsOwnRemoval(t *testing.T) {
	follower := messages.RaftStatus{State: messages.Follower, LeaderAddr: "127.0.0.2:8300"}
	args, reply := &credentialrpc.RemoveRequest{Node: "N1"}, new(credentialrpc.RemoveResponse)
	for _, client := range []bool{false, true} {
		if err := dispatch.Do(t.Context(), accessToNode(client, follower), CredentialsRemove, args, reply); !credentialrpc.IsRejected(err) {
			t.Errorf("client = %t: %v, want a rejection", client, err)
		}
	}
	err := accessToNode(false, follower).InvokeForAgent(t.Context(), CredentialsRemove, args, reply)
	if fmt.Sprint(err) != messages.ErrNotLeader.Error() {
		t.Errorf("for another agent: %v, want %v", err, messages.ErrNotLeader)
	}
}

func TestLeaderRejectsItsOwnRemovalBeforeSteppingDown(t *testing.T) {
	for name, tt := range map[string]struct {
		node       string
		otherVotes bool
		fromAgent  bool
		rejected   bool
	}{
		"its own caller":                     {"n1", true, false, true},
		"another agent":                      {"n1", true, true, false},
		"another node":                       {"n2", true, false, false},
		"the only voter gets a better error": {"n1", false, false, false},
	} {
		status := messages.RaftStatus{State: messages.Leader, LeaderID: "current", Peers: func() []messages.RaftServer {
			return []messages.RaftServer{{ID: "current", Voter: true}, {ID: "other", Voter: tt.otherVotes}}
		}}
		err := CredentialsRemove.Admit(accessToNode(false, status), &credentialrpc.RemoveRequest{Node: tt.node}, dispatch.Hop{FromAgent: tt.fromAgent})
		if (err != nil) != tt.rejected {
			t.Errorf("%s: %v, want a rejection: %t", name, err, tt.rejected)
		}
	}
}

func TestRemovalFindsServerWithChangedNodeID(t *testing.T) {
	a := accessToNode(false, messages.RaftStatus{Peers: func() []messages.RaftServer { return []messages.RaftServer{{ID: "current", Voter: true}} }})
	if err := removeServer(t.Context(), a, &enroll.Node{Name: "n1", NodeID: "enrolled"}); !strings.Contains(fmt.Sprint(err), "only voting server") {
		t.Errorf("got %v, want a rejection", err)
	}
}
