package state_test

import (
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/messages/wire"
)

// credentialGenerators cover the entries that the leader of a secure cluster writes.
func credentialGenerators() []*generator {
	newNode := func(c *cluster) *enroll.Node {
		name := c.newName() + ".Example"
		return &enroll.Node{Name: name, NodeID: c.newID(), Identity: enroll.Identity(name, "secret")}
	}
	newToken := func(c *cluster) *enroll.StoredToken {
		t := &enroll.StoredToken{Hash: enroll.Hash("secret")}
		t.ID = c.newName()
		return t
	}
	newKeys := func(c *cluster) *enroll.Cluster { return &enroll.Cluster{ID: c.newID(), Roots: []string{"root"}} }
	newEphemeral := func(c *cluster) *enroll.Node {
		n := newNode(c)
		n.FailedTTL = time.Minute
		return n
	}
	newLapsed := func(c *cluster) *enroll.Node {
		n := newEphemeral(c)
		n.Lapsed = true
		return n
	}
	newInitialToken := func(c *cluster) *enroll.StoredToken {
		t := newToken(c)
		t.FailedTTL, t.Pin = time.Minute, "pin"
		return t
	}
	byName, byIdentity := func(n *enroll.Node) string { return n.Name }, func(n *enroll.Node) string { return n.Identity }
	byID := func(t *enroll.StoredToken) string { return t.ID }
	return []*generator{
		stored(enroll.Nodes, "ephemeral", newEphemeral, byName).of(operations.CredentialsSync.Name()),
		stored(enroll.Removed, "lapsed", newLapsed, byIdentity).of(operations.CredentialsSync.Name()),
		stored(enroll.Tokens, "initial token", newInitialToken, byID).of(operations.CredentialsSync.Name()),
		stored(enroll.Nodes, "", newNode, byName).of(operations.CredentialsSync.Name()),
		stored(enroll.Removed, "", newNode, byIdentity).of(operations.CredentialsRemove.Name()),
		stored(enroll.Clusters, "", newKeys, func(*enroll.Cluster) string { return "" }).of(operations.CredentialsRotate.Name()),
		stored(enroll.Tokens, "", newToken, byID).of(operations.JoinTokenCreate.Name()),
		logged(wire.SystemMetadataRequestType, nil, "", func(c *cluster) *wire.SystemMetadataRequest {
			t := newToken(c)
			_, _ = c.apply(wire.SystemMetadataRequestType, enroll.Tokens.Put(t.ID, t))
			return enroll.Tokens.Delete(t.ID)
		}).of(operations.JoinTokenRevoke.Name()),
		{
			method: operations.CredentialsSync.Name(), variant: "ACL token", entryType: wire.ACLTokenSetRequestType,
			request: func(c *cluster) any { return newNode(c) },
			send: func(c *cluster, request any) error {
				node, token := request.(*enroll.Node), &wire.ACLToken{SecretID: c.newID(), Local: true}
				token.AccessorID, _ = node.Accessors()
				token.NodeIdentities = []*wire.ACLNodeIdentity{{NodeName: node.Name, Datacenter: "dc1"}}
				_, err := c.apply(wire.ACLTokenSetRequestType, &wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{token}})
				return err
			},
		},
	}
}

// stored returns a generator of one table's records.
func stored[R any](table enroll.Table[R], variant string, record func(*cluster) *R, key func(*R) string) *generator {
	return &generator{
		variant: variant, entryType: wire.SystemMetadataRequestType, request: func(c *cluster) any { return record(c) },
		send: func(c *cluster, r any) error {
			_, err := c.apply(wire.SystemMetadataRequestType, table.Put(key(r.(*R)), r.(*R)))
			return err
		},
	}
}
