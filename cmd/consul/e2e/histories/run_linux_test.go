package histories

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/network"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/model"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// rule names a demand of the model.
type rule string

const (
	forms       rule = "the cluster must form"
	keepsAlive  rule = "an agent must exit when it is told to, and only then"
	staysApart  rule = "the two clusters must stay apart"
	findsPool   rule = "the agents must find each other, or the status must name the join"
	accepts     rule = "a connected majority must accept writes"
	serves      rule = "every working agent must accept writes"
	keepsWrites rule = "an acknowledged write must survive"
	keepsVoters rule = "a voter must keep its vote"
	dropsDead   rule = "a dead voter that is not needed must lose its vote"
	keepsLocks  rule = "an undisturbed client agent must keep its service and its lock"
	keepsReads  rule = "an application must see no error without an outage"
	servesDNS   rule = "an agent must keep serving DNS"
	knowsPool   rule = "an agent must list exactly the reachable agents of its cluster as alive"
	exactDNS    rule = "DNS must return exactly the healthy instances that the agent can reach"
	keepsPlace  rule = "a copy of a client agent must say so, and must not replace the original"
	forgets     rule = "an ephemeral node that is gone must lose its name"
	reports     rule = "the status must report a broken agent"
	converges   rule = "the agents must agree after the repairs"
)

// violation is a broken rule.
type violation struct {
	rule  rule
	err   error
	after string // the last step
}

func (v *violation) String() string {
	return fmt.Sprintf("%s, but after %q: %v", v.rule, v.after, v.err)
}

// violated returns nil if err is nil.
func violated(r rule, err error) *violation {
	if err == nil {
		return nil
	}
	return &violation{rule: r, err: err}
}

// run is a history in progress. Only the test's goroutine uses the model, and changes the machines.
type run struct {
	t       *testing.T
	story   story.Story
	model   *model.Cluster
	journal *journal
	writer  *writer

	network  *network.Network
	hosts    int   // how many are in use
	off      []int // the hosts that drop all packets
	machines map[story.Name]*machine
	copy     *machine // the clone of the current step, or nil

	slowness    context.Context // the shape's slow disks and pauses last until it is done
	endSlowness context.CancelFunc

	previous  string         // the binary of the nodes that the model marks as Previous
	args      []string       // more flags for all agents
	provision func(*machine) // installs more files on a new machine; optional

	founding bool   // the recipe join-tokens still uses bootstrap mode, and no retry_join
	secrets  string // the directory with a secure cluster's join tokens
	token    string // its management token
	snapshot snapshot
	lastStep string
}

// play runs a story, and returns the first violation or nil. It keeps the log of a history that fails.
func play(t *testing.T, s story.Story, script func(*run) *violation) *violation {
	r := &run{t: t, story: s, model: model.New(s.Shape), journal: &journal{began: time.Now()}, machines: map[story.Name]*machine{}, lastStep: "the start"}
	hosts := procedureHosts
	if script == nil {
		script, hosts = (*run).steps, hostsFor(s)
	}
	var err error
	r.network, err = network.New(t, hosts)
	agenttest.Check(t, err)
	r.writer, r.secrets = newWriter(t), t.TempDir()
	r.slowness, r.endSlowness = context.WithCancel(t.Context())
	r.previous = *previous
	v := script(r)
	if v != nil {
		v.after = r.lastStep
	}
	if v != nil || *keepLogs {
		log := filepath.Join(t.ArtifactDir(), path.Base(t.Name())+".log")
		r.journal.note("result: %v", v)
		agenttest.Check(t, os.WriteFile(log, []byte(s.String()+r.journal.String()), 0o600))
		t.Log("with -artifacts, the log is kept in", log)
	}
	return v
}

// hostsFor returns how many addresses a story can need, including the second cluster's.
func hostsFor(s story.Story) int {
	hosts := len(s.Shape.Names()) + 1
	for _, e := range s.Events() {
		if e.Verb == story.Add || e.Verb == story.Move || e.Verb == story.Clone {
			hosts++
		}
	}
	return hosts
}

func (r *run) steps() *violation {
	v := violated(forms, r.form())
	var pausing sync.WaitGroup
	defer pausing.Wait()
	defer r.endSlowness()
	if r.story.Shape.Pauses {
		pausing.Go(r.pauseServers)
	}
	for _, step := range r.story.Steps {
		if v != nil {
			return v
		}
		v = r.step(step)
	}
	if v != nil {
		return v
	}
	return r.repair()
}

// step lets the allowed events of a step happen, and checks the cluster.
func (r *run) step(step story.Step) *violation {
	r.lastStep = step.String()
	v := r.happen(step.Split()...)
	if v != nil {
		return v
	}
	realtime.Sleep(step.Wait) // the story prescribes it
	if step.Hurried {
		return nil
	}
	return r.check()
}

// happen begins the allowed events in their order, and waits until all have finished.
func (r *run) happen(events ...story.Event) *violation {
	earlier := cmp.Or(r.checkVotersKept(), r.checkApplications()) // before the events give a reason
	r.stopCopy()
	var (
		pending  sync.WaitGroup
		outcomes = make([]outcome, len(events))
	)
	for i, e := range events {
		if !r.model.Allows(e) {
			r.journal.note("skipped: %v", e)
			continue
		}
		r.journal.note("event: %v", e)
		finish, err := r.begin(e)
		if err != nil {
			r.journal.note("impossible: %v: %v", e, err)
			continue
		}
		r.advanceModel()
		r.model.Apply(e)
		r.dropApplications(e.Verb == story.Restore)
		r.filterPackets()
		if finish != nil {
			pending.Go(func() { outcomes[i] = finish() })
		}
	}
	pending.Wait()
	var rejected []story.Name
	var failure error
	for i, o := range outcomes {
		if o.rejection != nil {
			r.journal.note("rejected: %v: %v", events[i], o.rejection)
		}
		if o.rejection != nil && events[i].Verb == story.Leave {
			rejected = append(rejected, events[i].Nodes[0])
		}
		failure = cmp.Or(failure, o.failure)
	}
	r.advanceModel()
	r.model.EndStep(rejected)
	return cmp.Or(earlier, violated(keepsAlive, failure))
}

// advanceModel tells the model how much time has passed.
func (r *run) advanceModel() { r.model.Advance(time.Since(r.journal.began)) }
