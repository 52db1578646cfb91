package issuer

import (
	"slices"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/wire"
)

func (w *world) setAdopted(adopted bool) {
	c := w.cluster()
	c.Adopted = adopted
	w.write(wire.SystemMetadataRequestType, enroll.Clusters.Put("", c))
}

// adoptAgain restarts the first server without its credentials file. A nil CA or keyring stands for a new one.
func (w *world) adoptAgain(ca *agentca.Pair, keyring []string) *enroll.Credentials {
	w.first.turnOff()
	c := enroll.New(w.first.name, true)
	c.Datacenter, c.Adopted = "dc1", true
	w.ok(c.Found(ca, keyring, time.Now()))
	w.locked(func() { w.first.saved = must(w.first.agent.SelfSign(c, time.Now())) })
	w.turnOn(w.first)
	w.wait(5 * time.Second)
	return c
}

func TestSecondAdoption(t *testing.T) {
	for _, changed := range []string{"nothing", "CA", "gossip key"} {
		inWorld(t, func(w *world) {
			w.setAdopted(true)
			before := w.first.current.Load()
			ca, keyring := &agentca.Pair{Cert: []byte(before.Roots[0]), Key: []byte(before.CAKey)}, before.GossipKeys
			switch changed {
			case "CA":
				ca = nil
			case "gossip key":
				keyring = nil
			}
			want := w.adoptAgain(ca, keyring)
			got := w.first.current.Load()
			if got.Version == "" || !slices.Equal(got.Roots, want.Roots) || !slices.Equal(got.GossipKeys, want.GossipKeys) {
				w.Fatalf("%s changed: the server has not enrolled with its keys: %s", changed, w.first.causes())
			}
			if (got.Cluster == before.Cluster) != (changed == "nothing") {
				w.Errorf("%s changed: the cluster %s is now %s", changed, before.Cluster, got.Cluster)
			}
			if w.fsm.View().ACLTokenBySecret(nil, before.AgentToken) != nil {
				w.Errorf("%s changed: the first attempt's agent token remains", changed)
			}
			w.ok(w.rotate(theGossipKey))
			if !w.settles() {
				w.Errorf("%s changed: the rotation does not finish", changed)
			}
		})
	}
}

func TestFinishedAdoptionKeepsItsKeysAndNames(t *testing.T) {
	inWorld(t, func(w *world) {
		before := w.cluster()
		w.adoptAgain(nil, nil)
		if w.cluster().Version != before.Version || w.first.current.Load().Version != "" {
			w.Error("a server with different keys has replaced the cluster's keys, or has enrolled")
		}
	})
}

func TestOnlyTheSameServerIsAdoptedAgain(t *testing.T) {
	inWorld(t, func(w *world) {
		w.setAdopted(true)
		joined := w.join("joined", true)
		for name, change := range map[string]func(*credentialrpc.Sync){
			"no acl:write":         func(s *credentialrpc.Sync) { s.Privileged = false },
			"a client agent":       func(s *credentialrpc.Sync) { s.Request.Server = false },
			"a different node ID":  func(s *credentialrpc.Sync) { s.Request.NodeID = "f" + s.Request.NodeID[1:] },
			"a holder that joined": func(s *credentialrpc.Sync) { s.Request.Node, s.Request.NodeID = joined.name, joined.agent.NodeID },
		} {
			msg := &credentialrpc.Sync{Privileged: true, OwnsNode: true, Request: credentialrpc.SyncRequest{
				Node: w.first.name, NodeID: w.first.agent.NodeID, Server: true, Secret: "a node secret of sufficient length", Now: time.Now(),
			}}
			change(msg)
			_, err := ask.Do(w.Context(), w.issuer, msg)
			if !credentialrpc.IsRejected(err) || !enroll.Nodes.Has(w.fsm.View(), msg.Request.Node) {
				w.Errorf("%s: the name was not protected: %v", name, err)
			}
		}
	})
}
