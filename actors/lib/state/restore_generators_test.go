package state_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/serf/coordinate"

	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/mesh/configentry/configentrytest"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/actors/lib/rules/oidcstate"
	"github.com/actor-consul/consul/messages/wire"
)

// A generator returns valid requests of one kind. It first creates the objects that a request refers to.
type generator struct {
	method    string // empty for a log entry that only a leader writes
	variant   string
	entryType wire.MessageType
	request   func(*cluster) any
	send      func(*cluster, any) error
	lastError error
}

func (g *generator) String() string {
	return strings.TrimSpace(cmp.Or(g.method, g.entryType.String()+" entry") + " " + g.variant)
}

// via returns a generator of requests to an endpoint.
func via[A any](m endpoint.WriteMethod, variant string, request func(*cluster) *A) *generator {
	return &generator{
		method: m.Name(), variant: variant, entryType: m.EntryType(), request: func(c *cluster) any { return request(c) },
		send: func(c *cluster, args any) error { _, err := c.call(m, args); return err },
	}
}

// logged returns a generator of log entries that a leader writes without an endpoint. message is nil unless they are in protobuf.
func logged[E any](t wire.MessageType, message wire.ProtoMessage, variant string, entry func(*cluster) *E) *generator {
	return &generator{
		variant: variant, entryType: t, request: func(c *cluster) any { return entry(c) },
		send: func(c *cluster, body any) error {
			if message != nil {
				body = message.Entry(body)
			}
			_, err := c.apply(t, body)
			return err
		},
	}
}

// of names the operation that writes the generator's entries.
func (g *generator) of(method string) *generator {
	g.method = method
	return g
}

func generators() []*generator {
	return slices.Concat(catalogGenerators(), txnGenerators(), keyGenerators(), configGenerators(), aclGenerators(), loginGenerators(),
		peeringGenerators(), leaderGenerators(), credentialGenerators())
}

const nodeID = "aaaaaaaa-0000-4000-8000-000000000000"

// newCluster returns a cluster with a CA and a node. Most have the settings that a current leader writes; the others apply the
// rules of earlier releases.
func newCluster(t *testing.T, odd oddValues) *cluster {
	c := &cluster{t: t, oddValues: odd, fsm: catalog.NewFSM()}
	if odd.IntN(4) > 0 {
		_, _ = c.apply(wire.IntentionRequestType, &wire.IntentionRequest{Op: wire.IntentionDeleteAll})
		for _, key := range []string{wire.MetadataVirtualIPs, wire.MetadataGatewayVirtualIPs} {
			_, _ = c.apply(wire.SystemMetadataRequestType, metadata(key))
		}
	}
	c.prepare(&endpoint.ConnectCAApply, c.newCA())
	c.node()
	return c
}

// prepare writes an object that a request refers to. It can fail after an earlier unusual write, and that request is then rejected.
func (c *cluster) prepare(m endpoint.WriteMethod, request any) any {
	reply, _ := c.call(m, request)
	return reply
}

func (c *cluster) newName() string {
	c.serial++
	return fmt.Sprint("name", c.serial)
}

func (c *cluster) newID() string {
	c.serial++
	return fmt.Sprintf("bbbbbbbb-0000-4000-8000-%012d", c.serial)
}

func registration(node string) *wire.RegisterRequest {
	return &wire.RegisterRequest{
		Node: node, Address: "10.0.0.1", Service: &wire.NodeService{ID: "web", Service: "web", Port: 80},
		Checks: wire.HealthChecks{{Node: node, CheckID: "c", ServiceID: "web", Status: wire.HealthPassing}},
	}
}

// node registers n1 with the service web and the check c, unless it has them.
func (c *cluster) node() string {
	if _, check := c.fsm.View().NodeCheck(nil, "n1", "c"); check == nil || check.ServiceID != "web" {
		r := registration("n1")
		r.ID = nodeID
		c.prepare(&endpoint.Register, r)
	}
	return "n1"
}

// proxy registers a proxy, and returns its destination.
func (c *cluster) proxy() string {
	r := &wire.RegisterRequest{Node: c.node(), SkipNodeUpdate: true, Service: c.newProxy()}
	c.prepare(&endpoint.Register, r)
	return r.Service.Proxy.DestinationServiceName
}

func (c *cluster) newProxy() *wire.NodeService {
	return &wire.NodeService{Kind: wire.ServiceKindConnectProxy, Service: c.newName(), Port: 1, Proxy: wire.ConnectProxyConfig{DestinationServiceName: c.newName()}}
}

func catalogGenerators() []*generator {
	return []*generator{
		via(&endpoint.Register, "", func(c *cluster) *wire.RegisterRequest {
			return registration(pick(c.oddValues, "n1", "N1", c.newName()))
		}),
		via(&endpoint.Register, "of a proxy", func(c *cluster) *wire.RegisterRequest {
			return &wire.RegisterRequest{Node: c.node(), SkipNodeUpdate: true, Service: c.newProxy()}
		}),
		via(&endpoint.ReportCheck, "", func(c *cluster) *wire.RegisterRequest {
			name := c.node()
			_, node := c.fsm.View().Node(nil, name)
			r := &wire.RegisterRequest{Node: name, Check: &wire.HealthCheck{CheckID: c.newName(), ServiceID: "web", Status: wire.HealthCritical}}
			if node != nil {
				r.ID = node.ID
			}
			return r
		}),
		via(&endpoint.Deregister, "", func(c *cluster) *wire.DeregisterRequest {
			return pick(c.oddValues, &wire.DeregisterRequest{Node: c.node()}, &wire.DeregisterRequest{Node: "n1", ServiceID: "web"}, &wire.DeregisterRequest{Node: "n1", CheckID: "c"})
		}),
		via(&endpoint.AssignManualVIPs, "", func(c *cluster) *wire.ManualVirtualIPsRequest {
			return &wire.ManualVirtualIPsRequest{Service: c.proxy(), ManualVIPs: []string{"10.1.1.1"}}
		}),
		via(&endpoint.FederationStateApply, "", func(c *cluster) *wire.FederationStateRequest {
			gateway := wire.CheckServiceNode{Node: &wire.Node{Node: "g"}, Service: &wire.NodeService{Service: "g"}}
			return &wire.FederationStateRequest{Op: wire.FederationStateUpsert, State: &wire.FederationState{Datacenter: c.newName(), MeshGateways: wire.CheckServiceNodes{gateway}}}
		}),
		logged(wire.CoordinateBatchUpdateType, nil, "", func(c *cluster) *wire.Coordinates {
			return &wire.Coordinates{{Node: c.node(), Coord: coordinate.NewCoordinate(coordinate.DefaultConfig())}}
		}).of("Coordinate.Update"),
	}
}

func txnGenerators() []*generator {
	txn := func(variant string, op func(*cluster) wire.TxnOp) *generator {
		return via(&endpoint.TxnApply, variant, func(c *cluster) *wire.TxnRequest {
			return &wire.TxnRequest{Ops: wire.TxnOps{new(op(c))}}
		})
	}
	return []*generator{
		txn("of a node", func(c *cluster) wire.TxnOp {
			return wire.TxnOp{Node: &wire.TxnNodeOp{Verb: wire.CatalogSet, Node: wire.Node{ID: pick(c.oddValues, "", nodeID), Node: pick(c.oddValues, "n1", "N1", c.newName())}}}
		}),
		txn("of a service", func(c *cluster) wire.TxnOp {
			return wire.TxnOp{Service: &wire.TxnServiceOp{Verb: wire.CatalogSet, Node: c.node(), Service: pick(c.oddValues, wire.NodeService{Service: c.newName()}, *c.newProxy())}}
		}),
		txn("of a check", func(c *cluster) wire.TxnOp {
			return wire.TxnOp{Check: &wire.TxnCheckOp{Verb: wire.CatalogSet, Check: wire.HealthCheck{Node: c.node(), CheckID: c.newName(), ServiceID: pick(c.oddValues, "", "web")}}}
		}),
		txn("of a key", func(c *cluster) wire.TxnOp {
			return wire.TxnOp{KV: &wire.TxnKVOp{Verb: pick(c.oddValues, wire.KVSet, wire.KVLock), DirEnt: wire.DirEntry{Key: c.newName(), Session: c.session()}}}
		}),
		txn("of a session", func(c *cluster) wire.TxnOp {
			return wire.TxnOp{Session: &wire.TxnSessionOp{Verb: wire.CatalogDelete, Session: wire.Session{ID: c.session()}}}
		}),
	}
}

func (c *cluster) newSession() *wire.SessionRequest {
	return &wire.SessionRequest{Op: wire.SessionCreate, Session: wire.Session{
		Node: c.node(), NodeChecks: []string{"c"}, LockDelay: time.Second, Behavior: pick(c.oddValues, wire.SessionKeysRelease, wire.SessionKeysDelete),
	}}
}

// session creates a session that holds the lock of the key with its ID.
func (c *cluster) session() string {
	id := *c.prepare(&endpoint.SessionApply, c.newSession()).(*string)
	c.prepare(&endpoint.KVApply, &wire.KVSRequest{Op: wire.KVLock, DirEnt: wire.DirEntry{Key: id, Session: id}})
	return id
}

func keyGenerators() []*generator {
	query := func(c *cluster) *wire.PreparedQueryRequest {
		q := &wire.PreparedQuery{Name: c.newName(), Service: wire.ServiceQuery{Service: "web"}}
		q.Template.Type = pick(c.oddValues, "", wire.QueryTemplateNamePrefixMatch)
		return &wire.PreparedQueryRequest{Op: wire.PreparedQueryCreate, Query: q}
	}
	return []*generator{
		via(&endpoint.KVApply, "", func(c *cluster) *wire.KVSRequest {
			id := c.session()
			op := pick(c.oddValues, wire.KVSet, wire.KVCAS, wire.KVLock, wire.KVUnlock, wire.KVDelete, wire.KVDeleteTree)
			return &wire.KVSRequest{Op: op, DirEnt: wire.DirEntry{Key: pick(c.oddValues, id, c.text()), Session: id}}
		}),
		via(&endpoint.SessionApply, "", (*cluster).newSession),
		via(&endpoint.SessionApply, "to destroy", func(c *cluster) *wire.SessionRequest {
			return &wire.SessionRequest{Op: wire.SessionDestroy, Session: wire.Session{ID: c.session()}}
		}),
		via(&endpoint.PreparedQueryApply, "", query),
		via(&endpoint.PreparedQueryApply, "to change", func(c *cluster) *wire.PreparedQueryRequest {
			r := query(c)
			r.Query.ID = *c.prepare(&endpoint.PreparedQueryApply, r).(*string)
			r.Op = pick(c.oddValues, wire.PreparedQueryUpdate, wire.PreparedQueryDelete)
			return r
		}),
		logged(wire.TombstoneRequestType, nil, "", func(c *cluster) *wire.TombstoneRequest {
			return &wire.TombstoneRequest{Op: wire.TombstoneReap, ReapIndex: c.index}
		}),
	}
}

func (c *cluster) newConfigEntry(kind, name string) *wire.ConfigEntryRequest {
	switch kind {
	case api.ServiceRouter, api.ServiceSplitter:
		c.prepare(&endpoint.ConfigEntryApply, c.newConfigEntry(api.ServiceDefaults, name))
	case api.TerminatingGateway:
		gateway := &wire.NodeService{Kind: wire.ServiceKindTerminatingGateway, Service: name, Port: 1}
		c.prepare(&endpoint.Register, &wire.RegisterRequest{Node: c.node(), SkipNodeUpdate: true, Service: gateway})
	}
	return &wire.ConfigEntryRequest{Entry: configentrytest.Example(c.t, kind, name)}
}

func configGenerators() (all []*generator) {
	for _, kind := range configentry.WritableKinds {
		all = append(all, via(&endpoint.ConfigEntryApply, kind, func(c *cluster) *wire.ConfigEntryRequest {
			return c.newConfigEntry(kind, c.newName())
		}))
	}
	return append(all, via(&endpoint.ConfigEntryDelete, "", func(c *cluster) *wire.ConfigEntryRequest {
		r := c.newConfigEntry(api.ServiceResolver, c.newName())
		c.prepare(&endpoint.ConfigEntryApply, r)
		return r
	}))
}

func (c *cluster) newPolicy() *wire.ACLPolicySetRequest {
	return &wire.ACLPolicySetRequest{Policy: wire.ACLPolicy{Name: c.newName(), Rules: `operator = "read"`}}
}

func (c *cluster) policy() string {
	return c.prepare(&endpoint.ACLPolicySet, c.newPolicy()).(*wire.ACLPolicy).ID
}

func (c *cluster) newRole() *wire.ACLRoleSetRequest {
	return &wire.ACLRoleSetRequest{Role: wire.ACLRole{Name: c.newName(), Policies: []wire.ACLLink{{ID: c.policy()}}}}
}

func (c *cluster) newToken() *wire.ACLTokenSetRequest {
	return &wire.ACLTokenSetRequest{ACLToken: wire.ACLToken{Policies: []wire.ACLLink{{ID: c.policy()}}}}
}

func (c *cluster) token() *wire.ACLToken {
	return c.prepare(&endpoint.ACLTokenSet, c.newToken()).(*wire.ACLToken)
}

func aclGenerators() []*generator {
	return []*generator{
		via(&endpoint.ACLPolicySet, "", (*cluster).newPolicy),
		via(&endpoint.ACLPolicyDelete, "", func(c *cluster) *wire.ACLPolicyDeleteRequest {
			r := c.newToken() // which keeps its link
			c.prepare(&endpoint.ACLTokenSet, r)
			return &wire.ACLPolicyDeleteRequest{PolicyID: r.ACLToken.Policies[0].ID}
		}),
		via(&endpoint.ACLRoleSet, "", (*cluster).newRole),
		via(&endpoint.ACLRoleDelete, "", func(c *cluster) *wire.ACLRoleDeleteRequest {
			return &wire.ACLRoleDeleteRequest{RoleID: c.prepare(&endpoint.ACLRoleSet, c.newRole()).(*wire.ACLRole).ID}
		}),
		via(&endpoint.ACLTokenSet, "", (*cluster).newToken),
		via(&endpoint.ACLTokenClone, "", func(c *cluster) *wire.ACLTokenSetRequest {
			return &wire.ACLTokenSetRequest{ACLToken: wire.ACLToken{AccessorID: c.token().AccessorID}}
		}),
		via(&endpoint.ACLTokenDelete, "", func(c *cluster) *wire.ACLTokenDeleteRequest {
			return &wire.ACLTokenDeleteRequest{TokenID: c.token().AccessorID}
		}),
		via(&endpoint.ACLBootstrap, "", func(c *cluster) *wire.ACLBootstrapRequest {
			_, _ = c.apply(wire.ACLPolicySetRequestType, &wire.ACLPolicyBatchSet{Policies: []*wire.ACLPolicy{{ID: acl.GlobalManagement.ID, Name: acl.GlobalManagement.Name}}})
			return &wire.ACLBootstrapRequest{}
		}),
	}
}

func (c *cluster) newAuthMethod() *wire.ACLAuthMethodSetRequest {
	return &wire.ACLAuthMethodSetRequest{AuthMethod: wire.ACLAuthMethod{
		Name: c.newName(), Type: authmethod.TypeJWT, Config: map[string]any{"JWKSURL": "https://example.com/keys"},
	}}
}

func (c *cluster) newBindingRule() *wire.ACLBindingRuleSetRequest {
	method := c.prepare(&endpoint.ACLAuthMethodSet, c.newAuthMethod()).(*wire.ACLAuthMethod)
	return &wire.ACLBindingRuleSetRequest{BindingRule: wire.ACLBindingRule{AuthMethod: method.Name, BindType: wire.ACLBindService, BindName: "web"}}
}

func (c *cluster) bindingRule() *wire.ACLBindingRule {
	return c.prepare(&endpoint.ACLBindingRuleSet, c.newBindingRule()).(*wire.ACLBindingRule)
}

func loginGenerators() []*generator {
	login := endpoint.ACLLogin(new(authmethod.JWT).Blank())
	newLogin := func(c *cluster) *wire.ACLLoginRequest {
		return &wire.ACLLoginRequest{Auth: &wire.ACLLoginParams{AuthMethod: c.bindingRule().AuthMethod}}
	}
	return []*generator{
		via(&endpoint.ACLAuthMethodSet, "", (*cluster).newAuthMethod),
		via(&endpoint.ACLAuthMethodDelete, "", func(c *cluster) *wire.ACLAuthMethodDeleteRequest {
			return &wire.ACLAuthMethodDeleteRequest{AuthMethodName: c.prepare(login, newLogin(c)).(*wire.ACLToken).AuthMethod}
		}),
		via(&endpoint.ACLBindingRuleSet, "", (*cluster).newBindingRule),
		via(&endpoint.ACLBindingRuleDelete, "", func(c *cluster) *wire.ACLBindingRuleDeleteRequest {
			return &wire.ACLBindingRuleDeleteRequest{BindingRuleID: c.bindingRule().ID}
		}),
		via(login, "", newLogin),
		logged(wire.SystemMetadataRequestType, nil, "used state", func(c *cluster) *wire.SystemMetadataRequest {
			return metadata(endpoint.UsedStatesKey(&oidcstate.Login{Nonce: c.newName()}))
		}).of(endpoint.ACLOIDCCallbackMethod),
		via(&endpoint.ACLLogout, "", func(c *cluster) *wire.ACLLogoutRequest {
			r := &wire.ACLLogoutRequest{}
			r.SetTokenSecret(c.prepare(login, newLogin(c)).(*wire.ACLToken).SecretID)
			return r
		}),
	}
}

func (c *cluster) newPeering() *wire.PeeringRequest {
	return &wire.PeeringRequest{PeerName: c.newName(), ServerExternalAddresses: []string{"192.0.2.1:8503"}}
}

// peering creates a peering with a trust bundle and an imported node.
func (c *cluster) peering() *wire.Peering {
	r := c.newPeering()
	c.prepare(&endpoint.PeeringGenerateToken, r)
	_, _ = c.apply(wire.PeeringTrustBundleWriteType, wire.TrustBundleWriteMessage.Entry(newTrustBundle(r.PeerName)))
	_, _ = c.apply(wire.RegisterRequestType, imported(r.PeerName))
	return cmp.Or(c.fsm.View().PeeringNamed(r.PeerName), &wire.Peering{})
}

func imported(peer string) *wire.RegisterRequest {
	r := registration("n1")
	r.PeerName = peer
	return r
}

type (
	trustBundleWrite struct{ PeeringTrustBundle *wire.TrustBundle }
	peeringName      struct{ Name string }
)

func newTrustBundle(peer string) *trustBundleWrite {
	return &trustBundleWrite{&wire.TrustBundle{PeerName: peer, RootPEMs: []string{"root"}}}
}

func peeringGenerators() []*generator {
	return []*generator{
		via(&endpoint.PeeringGenerateToken, "", (*cluster).newPeering),
		via(&endpoint.PeeringExchangeSecret, "", func(c *cluster) *wire.PeeringSecretRequest {
			id := c.peering().ID
			return &wire.PeeringSecretRequest{PeerID: id, EstablishmentSecret: c.fsm.View().PeeringSecrets(id).EstablishmentSecret}
		}),
		via(&endpoint.PeeringDelete, "", func(c *cluster) *wire.PeeringRequest { return &wire.PeeringRequest{PeerName: c.peering().Name} }),
		logged(wire.PeeringWriteType, wire.PeeringWriteMessage, "", func(c *cluster) *wire.PeeringWrite {
			p := &wire.Peering{ID: c.newID(), Name: c.newName(), PeerServerAddresses: []string{"192.0.2.1:8503"}}
			return &wire.PeeringWrite{Peering: p, SecretsRequest: &wire.SecretsWrite{PeerID: p.ID, Establish: &wire.SecretsStep{ActiveStreamSecret: "secret"}}}
		}).of("Peering.Establish"),
		logged(wire.PeeringTerminateByIDType, wire.PeeringNameMessage, "", func(c *cluster) *peeringName { return &peeringName{c.peering().ID} }),
		logged(wire.PeeringDeleteType, wire.PeeringNameMessage, "", func(c *cluster) *peeringName {
			name := c.peering().Name
			c.prepare(&endpoint.PeeringDelete, &wire.PeeringRequest{PeerName: name})
			return &peeringName{name}
		}),
		logged(wire.PeeringTrustBundleWriteType, wire.TrustBundleWriteMessage, "", func(c *cluster) *trustBundleWrite { return newTrustBundle(c.peering().Name) }),
		logged(wire.PeeringTrustBundleDeleteType, wire.PeeringNameMessage, "", func(c *cluster) *peeringName { return &peeringName{c.peering().Name} }),
		logged(wire.RegisterRequestType, nil, "of a peer", func(c *cluster) *wire.RegisterRequest {
			r := imported("peer")
			r.ID, r.Node = pick(c.oddValues, "", nodeID), pick(c.oddValues, "n1", "N1", "n2")
			r.Checks[0].Node = r.Node
			return r
		}),
		logged(wire.DeregisterRequestType, nil, "of a peer", func(c *cluster) *wire.DeregisterRequest {
			return &wire.DeregisterRequest{PeerName: c.peering().Name, Node: "n1", ServiceID: pick(c.oddValues, "", "web")}
		}),
	}
}

func metadata(key string) *wire.SystemMetadataRequest {
	return &wire.SystemMetadataRequest{Op: wire.SystemMetadataUpsert, Entry: &wire.SystemMetadataEntry{Key: key, Value: "true"}}
}

func (c *cluster) newCA() *wire.CARequest {
	r := &wire.CARequest{Op: wire.CASetRootsAndConfig, Roots: []*wire.CARoot{{ID: c.newName(), Active: true}}, Config: &wire.CAConfiguration{ClusterID: nodeID}}
	if _, roots, config := c.fsm.View().CARoots(nil); len(roots) > 0 {
		r.Index, r.Config.ModifyIndex = roots[0].ModifyIndex, config.ModifyIndex
	}
	return r
}

// resourceWrite is a log entry of Consul's resource API.
type resourceWrite struct {
	Write struct {
		Resource struct{ ID struct{ UID, Name string } }
	}
}

var resourceWriteMessage = wire.ProtoMessage{2: {Name: "Write", Message: wire.ProtoMessage{1: {Name: "Resource", Message: wire.ProtoMessage{
	1: {Name: "ID", Message: wire.ProtoMessage{1: {Name: "UID"}, 2: {Name: "Name"}}},
}}}}}

// leaderGenerators cover the entries that only a leader writes, including a leader of Consul or of an earlier release.
func leaderGenerators() []*generator {
	return []*generator{
		via(&endpoint.AutopilotSetConfiguration, "", func(*cluster) *wire.AutopilotSetConfigRequest { return &wire.AutopilotSetConfigRequest{} }),
		logged(wire.SystemMetadataRequestType, nil, "of a leader", func(c *cluster) *wire.SystemMetadataRequest { return metadata(c.newName()) }),
		via(&endpoint.SnapshotActivate, "", func(c *cluster) *wire.SnapshotActivateRequest {
			_, _ = c.apply(wire.SystemMetadataRequestType, &wire.SystemMetadataRequest{Op: wire.SystemMetadataUpsert, Entry: &wire.SystemMetadataEntry{Key: wire.MetadataIsolation, Value: "1"}})
			return &wire.SnapshotActivateRequest{}
		}),
		via(&endpoint.WebLogout, "", func(*cluster) *wire.WebLogoutRequest { return &wire.WebLogoutRequest{Login: "0123456789abcdef"} }),
		via(&endpoint.ConnectCAApply, "", (*cluster).newCA).of("ConnectCA.ConfigurationSet"),
		logged(wire.ConnectCARequestType, nil, "of a provider", func(c *cluster) *wire.CARequest {
			op := pick(c.oddValues, wire.CASetProviderState, wire.CASetProviderState, wire.CADeleteProviderState, wire.CAIncrementSerialNumber)
			return &wire.CARequest{Op: op, ProviderState: &wire.CAConsulProviderState{ID: "provider"}}
		}),
		logged(wire.ConnectCALeafRequestType, nil, "", func(*cluster) *wire.CALeafRequest { return &wire.CALeafRequest{Op: wire.CALeafIncrementIndex} }),
		logged(wire.ResourceOperationType, resourceWriteMessage, "", func(*cluster) *resourceWrite { return &resourceWrite{} }),
		logged(wire.IntentionRequestType, nil, "in the old table", func(c *cluster) *wire.IntentionRequest {
			return &wire.IntentionRequest{Op: wire.IntentionCreate, Intention: &wire.Intention{ID: c.newID(), SourceName: c.newName(), DestinationName: "db"}}
		}),
		logged(wire.IntentionRequestType, nil, "in a config entry", func(c *cluster) *wire.IntentionRequest {
			return &wire.IntentionRequest{Op: wire.IntentionUpsert, Mutation: &wire.IntentionMutation{
				Destination: wire.ServiceName{Name: c.newName()}, Source: wire.ServiceName{Name: "web"}, Value: &api.SourceIntention{Name: "web", Action: "allow"},
			}}
		}),
		logged(wire.TxnRequestType, nil, "that was not validated", func(c *cluster) *wire.TxnRequest {
			return &wire.TxnRequest{Ops: wire.TxnOps{{Check: &wire.TxnCheckOp{Verb: wire.CatalogSet, Check: wire.HealthCheck{Node: c.node(), CheckID: c.newName()}}}}}
		}),
	}
}
