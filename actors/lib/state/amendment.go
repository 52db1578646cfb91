package state

import (
	"errors"

	"github.com/actor-consul/consul/messages/wire"
)

// Amendment holds the objects that the leader appends to a snapshot before restoring it. Each replaces any saved object with its ID.
type Amendment struct {
	Metadata       []wire.SystemMetadataEntry
	Policies       []wire.ACLPolicy
	Tokens         []wire.ACLToken
	Members        []Member
	BootstrapIndex uint64 // see ACLBootstrapIndex; 0: unchanged

	CARoots          []wire.CARoot
	CAProviderStates []wire.CAConsulProviderState
	CAConfig         *wire.CAConfiguration // nil: unchanged. It keeps its own indexes
}

// Member is a node of the catalog, with its gossip check.
type Member struct {
	Node  *wire.Node
	Check *wire.HealthCheck
}

// Records returns the snapshot records of the objects, as if they had been written at an index.
func (a *Amendment) Records(index uint64) (records []byte, err error) {
	add := func(record []byte, failed error) { records, err = append(records, record...), errors.Join(err, failed) }
	at := wire.RaftIndex{CreateIndex: index, ModifyIndex: index}
	for _, e := range a.Metadata {
		e.RaftIndex = at
		add(wire.Encode(wire.SystemMetadataRequestType, &e))
	}
	for _, p := range a.Policies {
		p.RaftIndex = at
		add(wire.Encode(wire.ACLPolicySetRequestType, &p))
	}
	for _, t := range a.Tokens {
		t.RaftIndex = at
		add(wire.Encode(wire.ACLTokenSetRequestType, &t))
	}
	for _, m := range a.Members {
		node, check := *m.Node, *m.Check
		node.RaftIndex, check.RaftIndex = at, at
		add(wire.Encode(wire.RegisterRequestType, registrationOf(&node, nil, &check)))
	}
	for _, r := range a.CARoots {
		r.ModifyIndex = index // CreateIndex tells a later restore which root is newer
		add(wire.Encode(wire.ConnectCARequestType, &r))
	}
	for _, s := range a.CAProviderStates {
		s.RaftIndex = at
		add(wire.Encode(wire.ConnectCAProviderStateType, &s))
	}
	if a.CAConfig != nil {
		add(wire.Encode(wire.ConnectCAConfigType, a.CAConfig))
	}
	if a.BootstrapIndex != 0 {
		add(wire.Encode(wire.IndexRequestType, &indexRow{Key: bootstrapKey, Value: a.BootstrapIndex}))
	}
	return records, err
}
