package supervisor

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/go-hclog"
	hraft "github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/leave"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest/sequence"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/raft"
	"github.com/actor-consul/consul/actors/server/autopilot"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

var (
	sequences    = flag.Int("sequences", 10, "how many sequences of stops and starts TestSequences plays")
	sequenceSeed = flag.Int64("sequence-seed", -1, "play this one alone; -1: all")
)

const (
	leaderBudget  = 10 * time.Second // the time limit for electing a leader
	sequenceSteps = 12

	sequenceServers = 3 // their number, and the bootstrap_expect of all simulations
)

// TestSequences simulates three servers in virtual time, with their raft and autopilot
// actors. Their logs are on a real disk, and a simulated pool reports their members. The
// servers are killed, stopped, told to leave and started, in random order and with random
// pauses. While a majority of the peer set runs, there must be a leader within
// leaderBudget. At the end, all servers must have every acknowledged entry.
func TestSequences(t *testing.T) {
	tier.Long(t)
	if *sequenceSeed >= 0 {
		simulateSequence(t, uint64(*sequenceSeed))
		return
	}
	for seed := range uint64(*sequences) {
		t.Run(fmt.Sprintf("seed_%d", seed), func(t *testing.T) { simulateSequence(t, seed) })
	}
}

// In TestReaddedServerKeepsItsEntries, the replication to a removed server outlives its removal, and sends a snapshot after its return.
func TestReaddedServerKeepsItsEntries(t *testing.T) {
	tier.Long(t)
	simulateSequence(t, 119)
}

func simulateSequence(t *testing.T, seed uint64) {
	synctest.Test(t, func(t *testing.T) {
		sim := newSimulation(t, sequenceServers, nil)
		for i, step := range sequence.New(seed, len(sim.hosts), sequenceSteps) {
			sim.logf("step %d: %s", i, step)
			sim.perform(step)
		}
		sim.verify()
	})
}

// simulation is a datacenter that goes through a sequence.
type simulation struct {
	t     *testing.T
	sys   *actor.ActorSystem
	began time.Time
	hosts []*machine
	model *sequence.Model
	store *state.Store // autopilot's configuration, and the servers' zones

	elections       int           // how often a leader was required
	longestElection time.Duration // the longest time until there was one

	mu     sync.Mutex
	status []messages.MemberStatus // the status of each server in the pool
	acked  []string
	log    []string
}

// machine is a server with its disk. It may be running or not.
type machine struct {
	sim      *simulation
	n        int
	id       string
	addr     string
	dir      string
	instance atomic.Pointer[instance] // nil while the server does not run
}

// instance is a running server, from a start to its end.
type instance struct {
	*machine
	lan       *messages.Published[messages.PoolView]
	raft      *messages.Published[messages.RaftStatus]
	entries   *recordingFSM
	parent    *actor.PID
	node      ask.Address[messages.Raft]
	nodeSet   chan struct{} // closed when node is set
	autopilot ask.Address[messages.Autopilot]
	health    messages.Published[wire.AutopilotState]

	mu    sync.Mutex
	conns []net.Conn
}

func newSimulation(t *testing.T, servers int, conf *wire.AutopilotConfig) *simulation {
	sim := &simulation{
		t: t, sys: actortest.System(t), began: time.Now(), model: sequence.NewModel(servers), store: state.NewStore(),
		hosts: make([]*machine, servers), status: make([]messages.MemberStatus, servers),
	}
	for i := range sim.hosts {
		h := &machine{sim: sim, n: i, id: fmt.Sprintf("00000000-0000-0000-0000-%012d", i), addr: fmt.Sprintf("10.0.0.%d:8300", i+1), dir: t.TempDir()}
		sim.hosts[i] = h
		t.Cleanup(func() { h.kill() })
	}
	if err := sim.store.Update(1, time.Time{}, func(tx *state.Tx) error { return sim.configure(tx, conf) }); err != nil {
		t.Fatal(err)
	}
	for _, h := range sim.hosts {
		h.start()
	}
	sim.awaitLeader()
	sim.awaitVoters(sequence.Of(0, 1, 2))
	writer, stop := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	writing.Go(func() { sim.write(writer) })
	t.Cleanup(func() { stop(); writing.Wait() })
	return sim
}

func (sim *simulation) logf(format string, args ...any) {
	sim.mu.Lock()
	defer sim.mu.Unlock()
	sim.log = append(sim.log, fmt.Sprintf("%8v ", time.Since(sim.began).Round(time.Millisecond))+fmt.Sprintf(format, args...))
}

func (sim *simulation) fatalf(format string, args ...any) {
	sim.t.Helper()
	sim.mu.Lock()
	log := slices.Clone(sim.log)
	sim.mu.Unlock()
	for _, line := range log {
		sim.t.Log(line)
	}
	for _, inst := range sim.running() {
		sim.t.Logf("%s: %+v of %v", inst.id, *inst.raft.Load(), inst.raft.Load().Peers())
	}
	sim.t.Fatalf(format, args...)
}

// running returns the servers that run.
func (sim *simulation) running() (all []*instance) {
	for _, h := range sim.hosts {
		if inst := h.instance.Load(); inst != nil {
			all = append(all, inst)
		}
	}
	return all
}

// perform performs a step of the sequence.
func (sim *simulation) perform(s sequence.Step) {
	h := sim.hosts[s.Server]
	switch s.Act {
	case sequence.Kill:
		h.kill()
	case sequence.Stop:
		h.stop(messages.MemberFailed)
	case sequence.Leave:
		h.leave()
	case sequence.Start:
		h.start()
	}
	sim.model.Do(s)
	if s.Settle && sim.model.MustLead() {
		sim.awaitLeader()
		sim.observe()
	}
	time.Sleep(s.Pause)
	if s.Pause >= leaderBudget && sim.model.MustLead() {
		sim.awaitLeader()
	}
}

// observe tells the model which peer set has committed an entry.
func (sim *simulation) observe() {
	inst := sim.leader()
	if inst == nil {
		return
	}
	before := inst.voters()
	if err := inst.put(sim.t.Context(), "observed"); err == nil && inst.voters() == before {
		sim.model.Observed(before)
	}
}

// verify starts all servers that do not run, and checks that no acknowledged entry is
// missing.
func (sim *simulation) verify() {
	for i, h := range sim.hosts {
		if h.instance.Load() == nil {
			h.start()
			sim.model.Do(sequence.Step{Server: i, Act: sequence.Start})
		}
	}
	sim.awaitLeader()
	sim.awaitVoters(sequence.Of(0, 1, 2))
	acknowledged := func() []string {
		sim.mu.Lock()
		defer sim.mu.Unlock()
		return slices.Clone(sim.acked)
	}
	before := len(acknowledged())
	if !sim.within(leaderBudget, func() bool { return len(acknowledged()) > before }) {
		sim.fatalf("no write is acknowledged although all servers run")
	}
	acked := acknowledged()
	for _, inst := range sim.running() {
		if !sim.within(leaderBudget, func() bool { return len(inst.entries.lost(acked)) == 0 }) {
			lost := inst.entries.lost(acked)
			sim.fatalf("%s has lost %d of %d acknowledged entries: %q", inst.id, len(lost), len(acked), lost[:min(5, len(lost))])
		}
	}
	sim.t.Logf("%d entries acknowledged, none lost; a leader was required %d times and elected within %v", len(acked), sim.elections, sim.longestElection)
}

// within waits until holds returns true, and reports whether that happened within the
// budget.
func (sim *simulation) within(budget time.Duration, holds func() bool) bool {
	for until := time.Now().Add(budget); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(until) {
			return false
		}
	}
	return true
}

func (sim *simulation) awaitLeader() {
	sim.t.Helper()
	began := time.Now()
	if !sim.within(leaderBudget, func() bool { return sim.leader() != nil }) {
		sim.fatalf("there is no leader after %v: %s", leaderBudget, sim.model)
	}
	took := time.Since(began)
	sim.longestElection, sim.elections = max(sim.longestElection, took), sim.elections+1
	sim.logf("%s leads, after %v", sim.leader().id, took)
}

func (sim *simulation) awaitVoters(want sequence.Set) {
	sim.t.Helper()
	if !sim.within(90*time.Second, func() bool { inst := sim.leader(); return inst != nil && inst.voters() == want }) {
		sim.fatalf("the voters are not %v", want.Servers())
	}
}

// leader returns the leader if it accepts writes, or nil.
func (sim *simulation) leader() *instance {
	for _, inst := range sim.running() {
		if s := inst.raft.Load(); s.Leads() && s.Ready {
			return inst
		}
	}
	return nil
}

// write writes numbered entries and records those that were acknowledged.
func (sim *simulation) write(ctx context.Context) {
	for n := 0; ctx.Err() == nil; n++ {
		time.Sleep(50 * time.Millisecond)
		if inst := sim.leader(); inst != nil {
			entry := strconv.Itoa(n)
			if inst.put(ctx, entry) == nil {
				sim.mu.Lock()
				sim.acked = append(sim.acked, entry)
				sim.mu.Unlock()
			}
		}
	}
}

// configure stores conf, unless it is nil, and puts the servers into zones: the first and the fourth are in the same one.
func (sim *simulation) configure(tx *state.Tx, conf *wire.AutopilotConfig) (err error) {
	if conf != nil {
		tx.AutopilotSetConfig(conf)
	}
	for _, h := range sim.hosts {
		zone := map[string]string{"zone": strconv.Itoa(h.n % sequenceServers)}
		err = errors.Join(err, tx.EnsureRegistration(&wire.RegisterRequest{ID: h.id, Node: h.id, Address: h.addr, NodeMeta: zone}))
	}
	return err
}

// setMember changes the status of a server in the pool and informs the servers.
func (sim *simulation) setMember(n int, status messages.MemberStatus) {
	sim.mu.Lock()
	sim.status[n] = status
	if !slices.ContainsFunc(sim.running(), func(inst *instance) bool { return inst.n != n }) {
		for i := range sim.status { // no running server remembers the others
			if i != n {
				sim.status[i] = messages.MemberNone
			}
		}
	}
	view := &messages.PoolView{Pool: messages.LAN}
	for i, h := range sim.hosts {
		if sim.status[i] != messages.MemberNone && sim.status[i] != "" {
			view.Members = append(view.Members, h.member(sim.status[i]))
		}
	}
	sim.mu.Unlock()
	change := map[messages.MemberStatus]messages.MembershipChange{
		messages.MemberAlive: messages.Joined, messages.MemberLeft: messages.Left, messages.MemberFailed: messages.Failed,
	}[status]
	for _, inst := range sim.running() {
		inst.lan.Publish(view)
		for _, to := range []ask.Own{inst.node.Unchecked[any](), inst.autopilot.Unchecked[any]()} {
			to.Tell(&messages.MembersChanged{Pool: messages.LAN, Change: change, Members: []messages.Member{sim.hosts[n].member(status)}})
		}
	}
}

func (h *machine) member(status messages.MemberStatus) messages.Member {
	at := netip.MustParseAddrPort(h.addr)
	return messages.Member{
		Name: "s" + strconv.Itoa(h.n), Addr: at.Addr(), Port: 8301, Status: status,
		Tags: map[string]string{"role": "consul", "dc": "dc1", "id": h.id, "port": "8300", "raft_vsn": "3", "expect": strconv.Itoa(sequenceServers)},
	}
}

// start starts the server with the data on its disk.
func (h *machine) start() {
	sim := h.sim
	inst := &instance{
		machine: h, entries: &recordingFSM{}, nodeSet: make(chan struct{}),
		lan: &messages.Published[messages.PoolView]{}, raft: &messages.Published[messages.RaftStatus]{},
	}
	inst.lan.Publish(&messages.PoolView{Pool: messages.LAN, Members: []messages.Member{h.member(messages.MemberAlive)}})
	ready, failed := make(chan struct{}, 2), make(chan error, 1)
	inst.parent = sim.sys.Root.SpawnPrefix(actor.PropsFromFunc(func(ctx actor.Context) {
		switch msg := ctx.Message().(type) {
		case *actor.Started:
			leader := ctx.Spawn(actor.PropsFromFunc(func(ctx actor.Context) { inst.actAsLeader(ctx.Message()) }))
			inst.node = ask.At[messages.Raft](sim.sys, ctx.SpawnPrefix(mailbox.Props(raft.New(inst.raftConfig(ask.At[messages.LeaderActor](sim.sys, leader)))), "raft"))
			close(inst.nodeSet)
		case *messages.Ready:
			ready <- struct{}{}
		case *messages.StartFailed:
			failed <- msg.Err
		case *spawnAutopilot:
			msg.done <- ask.At[messages.Autopilot](sim.sys, ctx.SpawnPrefix(mailbox.Props(autopilot.New(inst.autopilotConfig())), "autopilot"))
		}
	}), "host")
	select {
	case <-ready:
	case err := <-failed:
		sim.fatalf("%s does not start: %v", h.id, err)
	}
	request := &spawnAutopilot{make(chan ask.Address[messages.Autopilot], 1)}
	sim.sys.Root.Send(inst.parent, request)
	inst.autopilot = <-request.done
	<-ready
	h.instance.Store(inst)
	sim.setMember(h.n, messages.MemberAlive)
}

type spawnAutopilot struct {
	done chan ask.Address[messages.Autopilot]
}

// actAsLeader does the work of the leader actor: it waits until all earlier entries are
// applied, and then reports that the leader is ready.
func (inst *instance) actAsLeader(msg any) {
	if change, ok := msg.(*messages.LeadershipChanged); ok && change.Leading {
		go func() {
			<-inst.nodeSet
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			if _, err := ask.Do(ctx, inst.node, &messages.Barrier{}); err == nil {
				inst.node.Tell(&messages.LeaderReady{Term: change.Term})
			}
		}()
	}
}

func (inst *instance) raftConfig(leader ask.Address[messages.LeaderActor]) raft.Config {
	return raft.Config{
		Logger: zap.NewNop(), Library: hclog.NewNullLogger(),
		FSM: inst.entries, NodeID: inst.id, Advertise: inst.addr, DataDir: inst.dir, Datacenter: "dc1",
		RaftConfig:  messages.RaftConfig{BootstrapExpect: sequenceServers, SnapshotThreshold: 100, SnapshotInterval: 5 * time.Second, TrailingLogs: 50},
		SegmentSize: 64 << 10,
		Status:      inst.raft, Pool: inst.lan, Subscribers: []ask.Receiver{leader},
		Dial: inst.dial, Probe: inst.sim.stats,
		AskPeers: func(_ context.Context, address string) (all []string, err error) {
			other, err := inst.sim.at(address)
			if err != nil {
				return nil, err
			}
			for _, s := range other.raft.Load().Peers() {
				all = append(all, s.Address)
			}
			return all, nil
		},
		RemoveSelf: func(ctx context.Context) error {
			leader, err := inst.sim.at(inst.raft.Load().LeaderAddr)
			if err != nil {
				return err
			}
			_, err = ask.Do(ctx, leader.node, &messages.RemovePeer{ID: inst.id, Force: true})
			return err
		},
	}
}

// stats responds as Status.RaftStats does.
func (sim *simulation) stats(_ context.Context, address string) (*wire.RaftStats, error) {
	inst, err := sim.at(address)
	if err != nil {
		return nil, err
	}
	status := inst.raft.Load()
	own := status.Stats()
	stats := &wire.RaftStats{
		LastContact: own["last_contact"], Leaving: status.CurrentProgress().Leaving,
		Self: &wire.ServerSelf{ID: inst.id, Name: inst.member(messages.MemberAlive).Name, Address: address, Cluster: status.ClusterID()},
	}
	stats.LastTerm, stats.LastIndex = messages.LastEntry(own)
	stats.CatchingUp = status.CurrentProgress().CatchingUp
	return stats, nil
}

func (inst *instance) autopilotConfig() autopilot.Config {
	return autopilot.Config{
		Logger: zap.NewNop(), NodeID: inst.id, Datacenter: "dc1", Expect: sequenceServers,
		Raft: inst.node, Status: inst.raft, LAN: inst.lan, State: &inst.health,
		View: inst.sim.store.View,
		PeersOf: func(_ context.Context, s messages.Server) ([]messages.RaftServer, error) {
			other, err := inst.sim.at(s.Addr.String())
			if err != nil {
				return nil, err
			}
			return other.raft.Load().Peers(), nil
		},
		Stats: inst.sim.stats,
	}
}

// at returns the running server with an address.
func (sim *simulation) at(address string) (*instance, error) {
	for _, inst := range sim.running() {
		if inst.addr == address {
			return inst, nil
		}
	}
	return nil, fmt.Errorf("no server runs at %q", address)
}

// dial connects to another server's raft.
func (inst *instance) dial(_ context.Context, address string) (net.Conn, error) {
	other, err := inst.sim.at(address)
	if err != nil {
		return nil, err
	}
	near, far := net.Pipe()
	for _, side := range []*instance{inst, other} {
		side.mu.Lock()
		side.conns = append(side.conns, near, far)
		side.mu.Unlock()
	}
	other.node.Tell(&messages.RaftConnAccepted{Conn: far})
	return near, nil
}

// kill ends the server at once. Only the data that is on disk at this moment is kept.
func (h *machine) kill() {
	inst := h.instance.Swap(nil)
	if inst == nil {
		return
	}
	inst.closeConns()
	synctest.Wait()
	dir := h.sim.t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(h.dir)); err != nil {
		h.sim.t.Error(err)
	}
	inst.end(messages.MemberFailed)
	_ = os.RemoveAll(filepath.Join(h.dir, "raft"))
	h.dir = dir
}

// closeConns closes all connections of the server.
func (inst *instance) closeConns() {
	inst.mu.Lock()
	defer inst.mu.Unlock()
	for _, c := range inst.conns {
		_ = c.Close()
	}
	inst.conns = nil
}

// stop stops the server in order. status is its status in the pool after that.
func (h *machine) stop(status messages.MemberStatus) {
	if inst := h.instance.Swap(nil); inst != nil {
		inst.end(status)
		inst.closeConns()
	}
}

// failureDetection is the time after which the pool notices that a server is gone.
const failureDetection = 3 * time.Second

func (inst *instance) end(status messages.MemberStatus) {
	sim := inst.sim
	_ = sim.sys.Root.StopFuture(inst.parent).Wait()
	if status == messages.MemberLeft {
		sim.setMember(inst.n, status)
		return
	}
	time.AfterFunc(failureDetection, func() {
		if inst.instance.Load() == nil {
			sim.setMember(inst.n, status)
		}
	})
}

// leave performs the steps of the leave plan that raft owns.
func (h *machine) leave() {
	sim, inst := h.sim, h.instance.Load()
	done := make(chan *messages.StepDone, 1)
	requester := sim.sys.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if msg, ok := ctx.Message().(*messages.StepDone); ok {
			done <- msg
		}
	}))
	for i, s := range leavePlan {
		if s.Owner != raft.Name {
			continue
		}
		sim.sys.Root.RequestWithCustomSender(inst.node.PID(), s.request(leave.Turn{Step: messages.StepID(i), Budget: s.Budget}), requester)
		select {
		case msg := <-done:
			sim.logf("%s: %s: %s %v", h.id, s.Name, msg.Note, msg.Err)
		case <-time.After(s.Budget):
			sim.logf("%s: %s: not in time", h.id, s.Name)
		}
	}
	_ = sim.sys.Root.StopFuture(requester).Wait()
	h.stop(messages.MemberLeft)
}

func (inst *instance) voters() (all sequence.Set) {
	for _, s := range inst.raft.Load().Peers() {
		for i, other := range inst.sim.hosts {
			if s.Voter && s.ID == other.id {
				all |= sequence.Of(i)
			}
		}
	}
	return all
}

func (inst *instance) put(ctx context.Context, entry string) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	_, err := ask.Do(ctx, inst.node, &messages.ApplyEntry{Entry: []byte(entry)})
	return err
}

// recordingFSM is a state machine that records all entries.
type recordingFSM struct {
	mu      sync.Mutex
	entries map[string]bool
}

// Apply implements hraft.FSM.
func (f *recordingFSM) Apply(entry *hraft.Log) any {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.entries == nil {
		f.entries = map[string]bool{}
	}
	f.entries[string(entry.Data)] = true
	return nil
}

// Snapshot implements hraft.FSM.
func (f *recordingFSM) Snapshot() (hraft.FSMSnapshot, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return fsmSnapshot(maps.Clone(f.entries)), nil
}

// Restore implements hraft.FSM.
func (f *recordingFSM) Restore(r io.ReadCloser) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.entries = nil
	return errors.Join(json.NewDecoder(r).Decode(&f.entries), r.Close())
}

func (f *recordingFSM) lost(words []string) (lost []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, entry := range words {
		if !f.entries[entry] {
			lost = append(lost, entry)
		}
	}
	return lost
}

type fsmSnapshot map[string]bool

// Persist implements hraft.FSMSnapshot.
func (s fsmSnapshot) Persist(sink hraft.SnapshotSink) error {
	return json.NewEncoder(sink).Encode(map[string]bool(s))
}

// Release implements hraft.FSMSnapshot.
func (fsmSnapshot) Release() {}
