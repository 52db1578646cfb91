package catalog

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/endpoint/keystest"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestKeyChanges keeps copies of prefixes with KVS.Changes, and compares them with KVS.List.
func TestKeyChanges(t *testing.T) {
	for seed := range tier.Size(10, 50) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := newKeyCluster(t, seed)
			events := []func(){c.elect, c.reap, c.restartServer, c.saveBackup, c.restore, c.recover, c.rebuild}
			var copies []*keyCopy
			for range 8 {
				copies = append(copies, &keyCopy{prefix: c.name(c.IntN(3)), rights: c.randomRights()})
			}
			for range 1000 {
				copied := copies[c.IntN(len(copies))]
				switch n := c.IntN(100); {
				case n < 4:
					events[c.IntN(len(events))]()
				case n < 6:
					copied.rights = c.randomRights()
				case n < 50:
					c.write(c.name(c.IntN(4)))
				default:
					for pages := 1 + c.IntN(6); pages > 0; pages-- {
						c.read(copied, c.server(c.IntN(20) == 0))
					}
				}
			}
			if c.compared < 30 {
				t.Errorf("only %d updated copies were compared", c.compared)
			}
		})
	}
}

// TestKeyChangesWithoutResets has only the events that must not make a client read everything again.
func TestKeyChangesWithoutResets(t *testing.T) {
	c := newKeyCluster(t, 1)
	copied := &keyCopy{prefix: "a"}
	for i := range 500 {
		unrelated := fmt.Sprintf(`key "b%d" { policy = "deny" }`, i)
		copied.rights = compileRules(t, `key_prefix "" { policy = "read" } key_prefix "ab" { policy = "deny" } `+unrelated, false)
		c.elect()
		for more := true; more; {
			first := copied.Cursor == ""
			page := c.read(copied, c.server(false))
			if page.Reset != first {
				t.Fatalf("round %d: Reset = %t", i, page.Reset)
			}
			more = page.More
		}
		c.reap()
		c.write(c.name(2))
	}
}

// keyCluster is a Raft log, and three servers that apply it when a client reads from them.
type keyCluster struct {
	t *testing.T
	*rand.Rand
	id, term uint64
	servers  [3]*testFSM
	log      []*raft.Log // after start
	start    keySnapshot
	backup   keySnapshot
	compared int
}

type keySnapshot struct {
	index uint64
	data  []byte
}

func newKeyCluster(t *testing.T, seed int) *keyCluster {
	first := newTestFSM(t)
	first.apply(wire.RegisterRequestType, &wire.RegisterRequest{Node: "n", Address: "10.0.0.1"})
	c := &keyCluster{t: t, Rand: rand.New(rand.NewPCG(uint64(seed), 0)), backup: keySnapshot{first.idx, persist(t, first.FSM)}}
	c.rebuild()
	return c
}

func (c *keyCluster) lastIndex() uint64 { return c.start.index + uint64(len(c.log)) }

// name returns a key or prefix. Names are often prefixes of each other.
func (c *keyCluster) name(length int) (name string) {
	for range length {
		name += string("ab/"[c.IntN(3)])
	}
	return name
}

func (c *keyCluster) propose(typ wire.MessageType, request wire.Request) {
	data, err := wire.Encode(typ, request)
	if err != nil {
		c.t.Fatal(err)
	}
	c.log = append(c.log, &raft.Log{Index: c.lastIndex() + 1, Term: c.term, Data: data})
}

// write appends a random write. tree is the prefix for recursive deletions.
func (c *keyCluster) write(tree string) {
	session := sessionID(byte(c.IntN(2)))
	operation := func() (wire.KVOp, wire.DirEntry) {
		if c.IntN(12) == 0 {
			return wire.KVDeleteTree, wire.DirEntry{Key: tree}
		}
		return []wire.KVOp{wire.KVSet, wire.KVSet, wire.KVSet, wire.KVLock, wire.KVUnlock, wire.KVDelete, wire.KVDelete}[c.IntN(7)],
			wire.DirEntry{Key: c.name(1 + c.IntN(3)), Value: fmt.Append(nil, c.IntN(100)), Session: session}
	}
	switch n := c.IntN(10); {
	case n == 0:
		s := wire.Session{ID: session, Node: "n", Behavior: []wire.SessionBehavior{"release", "delete"}[c.IntN(2)]}
		c.propose(wire.SessionRequestType, &wire.SessionRequest{Op: wire.SessionDestroy, Session: s})
		c.propose(wire.SessionRequestType, &wire.SessionRequest{Op: wire.SessionCreate, Session: s})
	case n < 5:
		c.propose(wire.TxnRequestType, &wire.TxnRequest{Ops: wire.TxnOps{keyOp(operation()), keyOp(operation()), keyOp(operation())}})
	default:
		op, entry := operation()
		c.propose(wire.KVSRequestType, &wire.KVSRequest{Op: op, DirEnt: entry})
	}
}

// server returns a random server, which has applied the whole log unless it lags.
func (c *keyCluster) server(lags bool) *testFSM {
	s := c.servers[c.IntN(len(c.servers))]
	if !lags {
		s.ApplyBatch(slices.DeleteFunc(slices.Clone(c.log[s.idx-c.start.index:]), func(l *raft.Log) bool { return l.Type == raft.LogNoop }))
		s.idx = c.lastIndex()
	}
	return s
}

func (c *keyCluster) elect() {
	c.term++
	c.log = append(c.log, &raft.Log{Type: raft.LogNoop})
}

func (c *keyCluster) reap() {
	c.propose(wire.TombstoneRequestType, &wire.TombstoneRequest{Op: wire.TombstoneReap, ReapIndex: c.lastIndex()})
}

func (c *keyCluster) snapshot() keySnapshot {
	return keySnapshot{c.lastIndex(), persist(c.t, c.server(false).FSM)}
}

func (c *keyCluster) startServer(from keySnapshot) *testFSM {
	s := newTestFSM(c.t)
	s.idx = from.index
	s.SetRestoreIndex(from.index)
	if err := restoreBytes(s.FSM, from.data); err != nil {
		c.t.Fatal(err)
	}
	return s
}

func (c *keyCluster) replaceLog(start keySnapshot, log []*raft.Log) {
	c.start, c.log = start, log
	for i := range c.servers {
		c.servers[i] = c.startServer(start)
	}
}

func (c *keyCluster) restartServer() { c.servers[c.IntN(len(c.servers))] = c.startServer(c.snapshot()) }
func (c *keyCluster) saveBackup()    { c.backup = c.snapshot() }

func (c *keyCluster) restore() {
	c.replaceLog(keySnapshot{max(c.lastIndex(), c.backup.index) + 1, c.backup.data}, nil)
}

// recover loses the last writes.
func (c *keyCluster) recover() {
	c.fork(func() { c.replaceLog(c.start, c.log[:max(0, len(c.log)-c.IntN(20))]) })
}

// rebuild restores the backup in a new cluster, whose terms begin again.
func (c *keyCluster) rebuild() {
	c.id, c.term = c.id+1, 1
	c.fork(func() { c.replaceLog(c.backup, nil) })
}

// fork gives the indexes of lost writes to new ones, before any client reads.
func (c *keyCluster) fork(lose func()) {
	reached := c.lastIndex()
	lose()
	for c.elect(); c.lastIndex() < reached; {
		c.write(c.name(3))
	}
}

func (c *keyCluster) randomRights() acl.Rights {
	if c.IntN(3) == 0 {
		return acl.Everything
	}
	var rules string
	for range c.IntN(5) {
		rules += fmt.Sprintf("%s %q { policy = %q }\n", []string{"key", "key_prefix"}[c.IntN(2)], c.name(c.IntN(4)), []string{"read", "deny"}[c.IntN(2)])
	}
	return compileRules(c.t, rules, c.IntN(2) == 0)
}

func compileRules(t *testing.T, rules string, defaultAllow bool) acl.Rights {
	policy, err := acl.Parse(rules)
	if err != nil {
		t.Fatal(err)
	}
	return &acl.Grant{Rights: acl.Compile([]acl.NamedPolicy{{Policy: policy}}, acl.Options{DefaultAllow: defaultAllow})}
}

// keyCopy is a client's copy of a prefix.
type keyCopy struct {
	keystest.Copy
	prefix string
	rights acl.Rights
	index  uint64
}

// read applies one page to a copy. If no page follows, the copy must equal the same server's listing.
func (c *keyCluster) read(k *keyCopy, s *testFSM) wire.KeyChanges {
	var reply wire.IndexedKeyChanges
	var listing wire.IndexedDirEntries
	request := &wire.KeyChangesRequest{Prefix: k.prefix, Since: k.Cursor, Limit: 1 + c.IntN(8)}
	env := &endpoint.Env{View: s.View(), Rights: k.rights, Raft: &messages.RaftStatus{Cluster: func() string { return fmt.Sprint(c.id) }}}
	if err := cmp.Or(endpoint.KVChanges.EvalAny(env, request, &reply),
		endpoint.KVList.EvalAny(&endpoint.Env{View: s.View(), Rights: k.rights}, &wire.KeyRequest{Key: k.prefix}, &listing)); err != nil {
		c.t.Fatal(err)
	}
	page := reply.Changes
	names := slices.Concat(page.Deleted, page.DeletedPrefixes)
	for _, e := range page.Entries {
		names = append(names, e.Key)
	}
	slices.Sort(names)
	names = slices.Compact(names)
	hidden := slices.ContainsFunc(names, func(name string) bool {
		return !k.rights.Allows(acl.KeyRead(name)) || !strings.HasPrefix(name, k.prefix)
	})
	blocks := env.ChangedAt(reply.Index) <= k.index
	if hidden || len(names) > request.Limit || blocks && (page.More || !page.Empty()) {
		c.t.Fatalf("%+v returns %q; hidden = %t, blocks = %t", request, names, hidden, blocks)
	}
	k.Apply(page)
	k.index = reply.Index
	want := new(keystest.Copy)
	want.Apply(wire.KeyChanges{Reset: true, Entries: listing.Entries})
	if !page.More && !reflect.DeepEqual(k.Entries, want.Entries) {
		c.t.Fatalf("%+v returns %+v\nthe copy:    %q\nthe listing: %q", request, page, slices.Sorted(maps.Keys(k.Entries)), slices.Sorted(maps.Keys(want.Entries)))
	}
	if !page.More && !page.Reset && !page.Empty() {
		c.compared++
	}
	return page
}
