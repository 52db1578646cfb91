package enroll

import (
	"testing"

	"github.com/actor-consul/consul/messages/credentialrpc"
)

func TestRunningAdoptionIsNotAbandoned(t *testing.T) {
	for name, change := range map[string]func(*Cluster, *Credentials){
		"a rotation is running":        func(c *Cluster, _ *Credentials) { c.Rotation.Step = credentialrpc.Retire },
		"the leader has enrolled":      func(_ *Cluster, leader *Credentials) { leader.Version = "earlier" },
		"the leader was not adopted":   func(_ *Cluster, leader *Credentials) { leader.Adopted = false },
		"its keyring also has the key": func(_ *Cluster, leader *Credentials) { leader.GossipKeys = []string{"other", "key"} },
	} {
		c := &Cluster{Adopted: true, Roots: []string{"ca"}, GossipKeys: []string{"key"}}
		leader := &Credentials{Adopted: true, Bundle: credentialrpc.Bundle{Roots: []string{"other", "ca"}, GossipKeys: []string{"other"}}}
		if !c.Abandoned(leader) {
			t.Fatal("the record is kept although the leader lacks its gossip key")
		}
		change(c, leader)
		if c.Abandoned(leader) {
			t.Errorf("%s: the record would be replaced", name)
		}
	}
}
