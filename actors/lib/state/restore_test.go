package state_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/wire"
)

var (
	restoreSeed   = flag.Uint64("restore-seed", 1, "the first seed of TestAcceptedWritesCanBeRestored")
	restoreRounds = flag.Uint64("restore-rounds", 1, "the number of seeds that TestAcceptedWritesCanBeRestored runs")
)

const (
	writesPerCluster  = 24 // a small state keeps the comparison quick
	writesPerSnapshot = 4  // few enough that a later write rarely hides a fault
	triesPerField     = 4
	minWrites         = 24 // of each generator
)

// TestAcceptedWritesCanBeRestored sends writes through every write endpoint and as every type of log entry. Each is a valid request in
// which at least one field has an unusual value, and every field has its turn. Snapshots must then restore to the same tables.
func TestAcceptedWritesCanBeRestored(t *testing.T) {
	tier.Long(t)
	for seed := *restoreSeed; seed < *restoreSeed+*restoreRounds; seed++ {
		t.Run(fmt.Sprint("seed_", seed), func(t *testing.T) { runWrites(t, oddValues{rand.New(rand.NewPCG(seed, 0))}) })
	}
}

// oddWrite is a generator and the field of its request that gets an unusual value.
type oddWrite struct {
	generator *generator
	field     field
	others    []field
}

func runWrites(t *testing.T, odd oddValues) {
	all, accepted, total := generators(), map[*generator]int{}, 0
	writes := planWrites(t, odd, all)
	for some := range slices.Chunk(writes, writesPerCluster) {
		c := newCluster(t, odd)
		for batch := range slices.Chunk(some, writesPerSnapshot) {
			for _, w := range batch {
				if c.try(w) {
					accepted[w.generator]++
					total++
				}
			}
			if err := c.checkRestore(); err != nil {
				t.Errorf("%v\nafter %s", err, strings.Join(c.recent, "\n  and "))
				break
			}
			c.recent = nil
		}
	}
	for _, g := range all {
		if accepted[g] == 0 {
			t.Errorf("%s: no write was accepted; the last error was: %v", g, g.lastError)
		}
	}
	t.Logf("%d generators, %d fields, %d accepted writes with unusual values", len(all), len(writes), total)
}

// planWrites returns a write for each field of each generator's request, in random order.
func planWrites(t *testing.T, odd oddValues, all []*generator) (writes []oddWrite) {
	c := newCluster(t, odd)
	for _, g := range all {
		fields := fieldsOf(reflect.ValueOf(g.request(c)), nil, nil)[1:]
		for i := range max(len(fields), minWrites) {
			writes = append(writes, oddWrite{g, fields[i%len(fields)], fields})
		}
	}
	odd.Shuffle(len(writes), func(i, j int) { writes[i], writes[j] = writes[j], writes[i] })
	return writes
}

// cluster is the state machine of a leader.
type cluster struct {
	t *testing.T
	oddValues
	fsm    *catalog.FSM
	index  uint64
	serial int
	recent []string // the unusual writes since the last snapshot
}

// try sends a write with different values until one is accepted, and reports whether one was.
func (c *cluster) try(w oddWrite) bool {
	for range triesPerField {
		request, changed := w.generator.request(c), []field{w.field}
		if c.IntN(3) == 0 {
			changed = append([]field{pick(c.oddValues, w.others...)}, changed...)
		}
		for _, f := range changed {
			c.set(reflect.ValueOf(request), f)
		}
		if w.generator.lastError = w.generator.send(c, request); w.generator.lastError == nil {
			c.recent = append(c.recent, fmt.Sprint(w.generator, " with ", changed))
			return true
		}
	}
	return false
}

// call sends a request to an endpoint as port 8300 does, and returns the reply. An error means that nothing was written.
func (c *cluster) call(m endpoint.WriteMethod, request any) (any, error) {
	args, reply := m.NewArgs(), m.NewReply()
	data, err := wire.Encode(0, request)
	if err != nil {
		return reply, err
	}
	if err := wire.Decode(data[1:], catalog.MaxEntry, args); err != nil {
		return reply, err
	}
	body, err := m.PrepareAny(c.env(), args, reply)
	if body == nil {
		return reply, errors.Join(err, errors.New("nothing to write"))
	}
	result, err := c.apply(m.EntryType(), body)
	if err != nil {
		return reply, err
	}
	return reply, m.ResultAny(c.env(), result, reply)
}

func (c *cluster) env() *endpoint.Env {
	return &endpoint.Env{
		View: c.fsm.View(), Rights: acl.Everything, Now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), Datacenter: "dc1",
		ACL: endpoint.ACLSettings{Enabled: true}, NewID: func() (string, error) { return c.newID(), nil },
	}
}

// apply applies a log entry, and returns an error if the state machine rejects it.
func (c *cluster) apply(t wire.MessageType, body any) (any, error) {
	entry, err := wire.Encode(t, body)
	if err != nil {
		return nil, err
	}
	c.index++
	result := c.fsm.Apply(&raft.Log{Index: c.index, Term: 1, Data: entry})
	if err := c.fsm.Err(); err != nil {
		c.t.Fatalf("a %s entry stopped the state machine: %.2000s", t, describe(body))
	}
	if txn, ok := result.(wire.TxnResponse); ok && len(txn.Errors) > 0 {
		return nil, txn.Errors[0]
	}
	err, _ = result.(error)
	return result, err
}

// checkRestore restores a snapshot into a new state machine, and compares all tables.
func (c *cluster) checkRestore() error {
	var snapshot bytes.Buffer
	if err := catalog.WriteState(&snapshot, c.fsm.View()); err != nil {
		return fmt.Errorf("save: %w", err)
	}
	restored := catalog.NewFSM()
	if err := restored.Restore(io.NopCloser(&snapshot)); err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	want, got := c.fsm.View().ReplicatedRows(), restored.View().ReplicatedRows()
	for _, table := range slices.Sorted(maps.Keys(want)) {
		for i := range max(len(want[table]), len(got[table])) {
			if before, after := rowAt(want[table], i), rowAt(got[table], i); !reflect.DeepEqual(before, after) {
				return fmt.Errorf("table %s: %s", table, difference(describe(before), describe(after)))
			}
		}
	}
	return nil
}

func rowAt(rows []any, i int) any {
	if i < len(rows) {
		return rows[i]
	}
	return nil
}

func describe(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		return fmt.Sprintf("%+v", v)
	}
	return string(text)
}

// difference shows two rows around their first difference.
func difference(before, after string) string {
	at := 0
	for at < min(len(before), len(after)) && before[at] == after[at] {
		at++
	}
	at = max(0, at-120)
	return fmt.Sprintf("the row\n  %.300s\nwas restored as\n  %.300s", before[at:], after[at:])
}

// TestEveryWriteHasAGenerator keeps TestAcceptedWritesCanBeRestored complete.
func TestEveryWriteHasAGenerator(t *testing.T) {
	methods, types := map[string]bool{}, map[wire.MessageType]bool{}
	for _, g := range generators() {
		methods[g.method], types[g.entryType] = true, true
	}
	for _, m := range endpoint.Methods {
		if _, writes := m.(endpoint.WriteMethod); writes && !methods[strings.TrimSuffix(m.Name(), endpoint.CASSuffix)] {
			t.Errorf("%s has no generator", m.Name())
		}
	}
	for _, m := range operations.All {
		if !m.Declared().Has(endpoint.AnyServer) && !methods[m.Name()] && !slices.Contains(operationsWithoutOwnEntries, m.Name()) {
			t.Errorf("%s has no generator; if it writes no log entries of its own, add it to operationsWithoutOwnEntries", m.Name())
		}
	}
	for entryType := range wire.IgnoreUnknownTypeFlag {
		result := catalog.NewFSM().Apply(&raft.Log{Index: 1, Data: []byte{byte(entryType), 0xc1}})
		if unknown := strings.Contains(fmt.Sprint(result), "its type is unknown"); !unknown && !types[entryType] {
			t.Errorf("log entries of the type %s have no generator", entryType)
		}
	}
}

// operationsWithoutOwnEntries do not change the state, or only by calling write endpoints.
var operationsWithoutOwnEntries = []string{
	"Catalog.Maintenance", "Intention.Apply", "Intention.ApplyByName", "Intention.ApplyCAS",
	"ConnectCA.Rotate", "ConnectCA.Sign", "ConnectCA.SignIntermediate", "ConnectCA.Status", "Mesh.ReportTroubles", "Mesh.Troubles",
	"Operator.AutopilotState", "Operator.ServerHealth", "Operator.RaftGetConfiguration", "Operator.RaftRemovePeerByAddress",
	"Operator.RaftRemovePeerByID", "Operator.TransferLeader", "Peering.Describe", "PreparedQuery.Execute", "PreparedQuery.ExecuteRemote",
	"PreparedQuery.Explain", "Session.Renew", "Health.ServiceDigests", operations.AutoConfigure.Name(), operations.ACLOIDCAuthURL.Name(),
	operations.ReportTraffic.Name(), operations.Traffic.Name(), operations.CredentialsStatus.Name(), operations.JoinTokenList.Name(),
}
