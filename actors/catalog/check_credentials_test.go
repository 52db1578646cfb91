package catalog

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// secureFSM is the state of a secure cluster. Each secret starts with the cluster's name.
type secureFSM struct {
	*testFSM
	name    string
	cluster enroll.Cluster
}

func newSecureFSM(t *testing.T, name string) *secureFSM {
	f := &secureFSM{newTestFSM(t), name, enroll.Cluster{ID: name, Roots: []string{name}, CAKey: name + "-ca-key"}}
	f.must(wire.ACLPolicySetRequestType, &wire.ACLPolicyBatchSet{Policies: state.ACLBuiltinPolicies()})
	f.setDNSRules(enroll.DNSPolicy.Rules)
	token := wire.ACLToken{AccessorID: f.cluster.ManagementAccessor(), SecretID: name + "-management"}
	token.Policies = []wire.ACLLink{{ID: acl.GlobalManagement.ID}}
	f.must(wire.ACLBootstrapRequestType, &wire.ACLTokenBootstrap{Token: token})
	f.write(enroll.Clusters.Put("", &f.cluster), enroll.Tokens.Put(name, &enroll.StoredToken{Hash: name + "-join"}), &wire.SystemMetadataRequest{
		Op: wire.SystemMetadataUpsert, Entry: &wire.SystemMetadataEntry{Key: wire.SystemMetadataServerToken, Value: name + "-servers"},
	})
	return f
}

func (f *secureFSM) must(t wire.MessageType, request any) {
	f.t.Helper()
	if err, failed := f.apply(t, request).(error); failed {
		f.t.Fatal(err)
	}
}

func (f *secureFSM) write(changes ...*wire.SystemMetadataRequest) {
	for _, change := range changes {
		f.must(wire.SystemMetadataRequestType, change)
	}
}

func (f *secureFSM) setDNSRules(rules string) {
	p := enroll.DNSPolicy
	p.Rules = rules
	p.SetHash()
	f.must(wire.ACLPolicySetRequestType, &wire.ACLPolicyBatchSet{Policies: []*wire.ACLPolicy{&p}})
}

func (f *secureFSM) join(name string, server bool) *enroll.Node {
	n := &enroll.Node{Name: name, NodeID: "id-" + name, Identity: enroll.Identity(name, f.name), Server: server}
	f.write(enroll.Nodes.Put(name, n))
	f.setTokens(n, f.name+"-"+name)
	return n
}

// setTokens replaces a node's tokens, or deletes them if the secret is empty.
func (f *secureFSM) setTokens(n *enroll.Node, secret string) {
	agent, dns := n.Accessors()
	f.must(wire.ACLTokenDeleteRequestType, &wire.ACLTokenBatchDelete{TokenIDs: []string{agent, dns}})
	if secret != "" {
		tokens := []*wire.ACLToken{{AccessorID: agent, SecretID: secret}, {AccessorID: dns, SecretID: secret + "/dns"}}
		f.must(wire.ACLTokenSetRequestType, &wire.ACLTokenBatchSet{Tokens: tokens})
	}
}

func (f *secureFSM) restore(snapshot []byte) {
	f.t.Helper()
	missing, err := missingFrom(f.FSM, snapshot)
	if err == nil {
		err = restoreBytes(f.FSM, slices.Concat(snapshot, missing))
	}
	if err != nil {
		f.t.Fatal(err)
	}
}

// expect compares the names of the enrolled and removed nodes, and the secrets of the valid tokens.
func (f *secureFSM) expect(enrolled, removed, secrets string) {
	f.t.Helper()
	sorted := func(all []string) string { slices.Sort(all); return strings.Join(all, " ") }
	for table, want := range map[enroll.Table[enroll.Node]]string{enroll.Nodes: enrolled, enroll.Removed: removed} {
		nodes, _ := table.All(f.View())
		var names []string
		for _, n := range nodes {
			names = append(names, n.Name)
		}
		equalText(f.t, table.Key(""), sorted(names), want)
	}
	var got, want []string
	_, tokens := f.View().ACLTokens(nil, state.ACLTokenFilter{})
	for _, t := range tokens {
		if !t.Expired(time.Now()) {
			got = append(got, t.SecretID)
		}
	}
	for secret := range strings.FieldsSeq(secrets) {
		if want = append(want, secret); !strings.HasSuffix(secret, "management") {
			want = append(want, secret+"/dns")
		}
	}
	equalText(f.t, "valid tokens", sorted(got), sorted(want))
}

// holds checks which of the texts the next snapshot contains.
func (f *secureFSM) holds(want bool, texts ...string) {
	f.t.Helper()
	for _, text := range texts {
		if bytes.Contains(persist(f.t, f.FSM), []byte(text)) != want {
			f.t.Errorf("the state contains %q: %t, want %t", text, !want, want)
		}
	}
}

func TestRestoreKeepsTheRunningCredentials(t *testing.T) {
	f := newSecureFSM(t, "a")
	f.join("s1", true)
	rotated, recent, forgotten := f.join("rotated", false), f.join("recent", false), f.join("forgotten", false)
	snapshot := persist(t, f.FSM)

	f.join("Later.Node", false)
	f.setTokens(rotated, "a-replacement")
	f.setTokens(recent, "")
	f.setTokens(forgotten, "")
	f.setDNSRules("# edited")
	f.cluster.CAKey = "next-key"
	f.write(enroll.Clusters.Put("", &f.cluster), enroll.Tokens.Delete("a"), enroll.Nodes.Delete("recent"), enroll.Nodes.Delete("forgotten"),
		enroll.Removed.Put(recent.Identity, recent))
	f.must(wire.ACLTokenDeleteRequestType, &wire.ACLTokenBatchDelete{TokenIDs: []string{f.cluster.ManagementAccessor()}})
	for range 2 {
		f.restore(snapshot)
		f.expect("Later.Node rotated s1", "forgotten recent", "a-s1 a-Later.Node a-replacement")
		f.holds(true, "next-key", "# edited")
		f.holds(false, "a-ca-key", "a-join")
	}
	if missing, err := missingFrom(f.FSM, persist(t, f.FSM)); len(missing) > 0 || err != nil {
		t.Errorf("a current snapshot was amended with %q: %v", missing, err)
	}
}

func TestRestoreRevivesNoEphemeralNode(t *testing.T) {
	f := newSecureFSM(t, "a")
	n := f.join("gone", false)
	n.FailedTTL = time.Minute
	f.write(enroll.Nodes.Put(n.Name, n))
	snapshot := persist(t, f.FSM)
	f.setTokens(n, "")
	f.write(enroll.Nodes.Delete(n.Name))
	f.restore(snapshot)
	f.expect("", "gone", "a-management")
	if removed, _ := enroll.Removed.Get(f.View(), n.Identity); !removed.MayReturn() {
		t.Error("the node can never enroll again, and its record stays")
	}
}

// A snapshot can have the record of a lapse that was in progress, of a rebuilt server's predecessor, and of a revoked initial token.
func TestRestoreAfterMachinesWereReplaced(t *testing.T) {
	f := newSecureFSM(t, "a")
	forServers, forClients, err := enroll.Init("dc1", "consul", time.Minute, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for _, token := range forServers.Initial.JoinTokens {
		f.write(enroll.Tokens.Put(token.ID, token))
	}
	predecessor, lapsing := f.join("s1", true), f.join("lapsing", false)
	lapsing.FailedTTL, lapsing.Lapsed, lapsing.Removed = time.Minute, true, time.Now()
	f.write(enroll.Removed.Put(lapsing.Identity, lapsing), enroll.Nodes.Delete("lapsing"))
	snapshot := persist(t, f.FSM)

	f.setTokens(lapsing, "")
	f.setTokens(predecessor, "")
	predecessor.Lapsed, predecessor.Removed = true, time.Now()
	f.write(enroll.Removed.Delete(lapsing.Identity), enroll.Removed.Put(predecessor.Identity, predecessor), enroll.Tokens.Delete(forServers.ID))
	f.name = "b"
	f.join("s1", true)
	f.restore(snapshot)
	f.expect("s1", "lapsing s1", "a-management b-s1")
	f.holds(true, enroll.Hash(forClients.Secret))
	f.holds(false, enroll.Hash(forServers.Secret))
	for node, want := range map[*enroll.Node]bool{lapsing: true, predecessor: false} {
		if removed, _ := enroll.Removed.Get(f.View(), node.Identity); !removed.Lapsed || removed.MayReturn() != want {
			t.Errorf("the removal of %s is %+v, want a lapse, and MayReturn = %t", node.Name, removed, want)
		}
	}
}

func TestRestoreKeepsTheClientsOfADifferentCluster(t *testing.T) {
	old := newSecureFSM(t, "old")
	s1, halfRemoved := old.join("s1", true), old.join("gone", false)
	old.join("s2", true)
	for _, name := range []string{"client", "taken", "registered"} {
		old.join(name, false)
	}
	old.write(enroll.Removed.Put(halfRemoved.Identity, halfRemoved))
	old.setDNSRules("# edited")
	f := newSecureFSM(t, "new")
	f.join("s1", true)
	f.join("TAKEN", false)
	f.must(wire.RegisterRequestType, &wire.RegisterRequest{Node: "registered", Address: "192.0.2.1"})
	f.restore(persist(t, old.FSM))
	f.expect("TAKEN client s1", "gone s1 s2", "new-management new-s1 new-TAKEN old-client old-management")
	f.holds(true, "new-ca-key", "new-join", "new-servers", "# edited")
	f.holds(false, "old-ca-key", "old-join", "old-servers")
	if n, _ := enroll.Removed.Get(f.View(), s1.Identity); n == nil || n.NodeID != "" || n.Removed.IsZero() {
		t.Errorf("the removal of the old s1 is %+v, want a time and not the new server's ID", n)
	}
}

func TestRestoreWithoutACLsKeepsAClusterSecure(t *testing.T) {
	plain, f := populated(t), newSecureFSM(t, "a")
	plain.apply(wire.ACLPolicySetRequestType, &wire.ACLPolicyBatchSet{Policies: []*wire.ACLPolicy{{ID: "other", Name: enroll.DNSPolicy.Name}}})
	f.join("s1", true)
	f.restore(persist(t, plain.FSM))
	f.expect("s1", "", "a-management a-s1")
	result := f.apply(wire.ACLBootstrapRequestType, &wire.ACLTokenBootstrap{Token: wire.ACLToken{AccessorID: "x", SecretID: "y"}})
	equalText(t, "bootstrap", fmt.Sprint(result), state.ErrBootstrapNotAllowed.Error())
	if found := f.View().ACLPolicies(nil, []string{acl.GlobalManagement.ID, enroll.DNSPolicy.ID}); len(found) != 2 {
		t.Errorf("the tokens' policies are %v", found)
	}
	equalText(t, "the saved policy", f.View().ACLPolicyByName(nil, enroll.DNSPolicy.Name).ID, "other")
}

func TestRestoreDropsCredentialsUnlessSecure(t *testing.T) {
	old, f := newSecureFSM(t, "old"), &secureFSM{testFSM: newTestFSM(t)}
	old.join("s1", true)
	f.restore(persist(t, old.FSM))
	f.expect("", "", "old-management old-s1")
	f.holds(false, "old-ca-key", "old-join")
}

func TestRotationAwaitsNodesThatAreNewerThanTheSnapshot(t *testing.T) {
	f := newSecureFSM(t, "a")
	register := func(name, id, status string) {
		check := &wire.HealthCheck{Node: name, CheckID: wire.SerfCheckID, Status: status}
		f.must(wire.RegisterRequestType, &wire.RegisterRequest{Node: name, ID: id + "0000000-0000-0000-0000-000000000000", Address: "192.0.2.1", Check: check})
	}
	register("rebuilt", "1", wire.HealthPassing)
	snapshot := persist(t, f.FSM)
	f.must(wire.DeregisterRequestType, &wire.DeregisterRequest{Node: "rebuilt"})
	for _, name := range []string{"alive", "failed", "left", "rebuilt"} {
		f.join(name, false)
	}
	register("alive", "2", wire.HealthPassing)
	register("failed", "3", wire.HealthCritical)
	register("rebuilt", "4", wire.HealthPassing)
	register("stranger", "5", wire.HealthCritical)
	f.restore(snapshot)
	f.cluster.Version, f.cluster.Rotation.Step = "2", credentialrpc.Distribute
	nodes, err := f.cluster.Progress(f.View(), true, time.Now().Add(time.Hour))
	var got []string
	for _, n := range nodes {
		got = append(got, fmt.Sprint(n.Node, ":", n.Member, ":", n.Awaited))
	}
	equalText(t, "the nodes", fmt.Sprint(got, err), "[alive:alive:true failed:failed:true left:left:false rebuilt:alive:true] <nil>")
}

func TestRestoreRevokesNoServerThatAwaitsAdoption(t *testing.T) {
	old, f := newSecureFSM(t, "old"), newSecureFSM(t, "new")
	old.join("s2", true)
	f.cluster.Adopted = true
	f.write(enroll.Clusters.Put("", &f.cluster))
	f.must(wire.RegisterRequestType, &wire.RegisterRequest{Node: "s2", Address: "192.0.2.1"})
	f.restore(persist(t, old.FSM))
	for _, name := range []string{"s2", ""} { // a peer has no name while gossip does not know it
		if (enroll.Roster{View: f.View()}).Revoked(name, "new-id") {
			t.Errorf("the server %q is revoked", name)
		}
	}
}

func TestUndoDropsTheOtherClustersClients(t *testing.T) {
	f, other := newSecureFSM(t, "a"), newSecureFSM(t, "b")
	f.join("own", false)
	other.join("absent", false)
	moved := other.join("moved", false)
	before := persist(t, f.FSM)

	f.restore(persist(t, other.FSM))
	f.restore(persist(t, f.FSM)) // a later backup keeps them
	f.expect("absent moved own", "", "a-management b-management a-own b-absent b-moved")
	moved.Applied = "a version of this cluster"
	f.write(enroll.Nodes.Put(moved.Name, moved))
	f.join("later", false)

	f.restore(before)
	f.expect("later moved own", "", "a-management a-own a-later b-moved")
}
