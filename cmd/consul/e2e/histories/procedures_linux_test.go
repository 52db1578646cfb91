package histories

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

var procedureSeeds = flag.Int("procedures", 0, "with how many seeds to run each procedure of the manual")

const (
	works        rule = "a procedure must work as printed"
	explains     rule = "a command that is rejected must say why"
	staysRevoked rule = "a recovery must neither revive nor drop a credential"

	procedureHosts = 16
)

// procedure is a task from the manual. The seed picks one of its shapes.
type procedure struct {
	name   string
	follow func(*operator)
	shapes []story.Shape
	from   *string // the binary that the servers run at first; nil: the binary under test
}

var (
	open3    = story.Shape{Servers: 3, Clients: 1}
	open5    = story.Shape{Servers: 5, Clients: 1}
	founded3 = story.Shape{Servers: 3, Clients: 1, Secure: true}
	init3    = story.Shape{Servers: 3, Clients: 1, Secure: true, Init: true}
	init5    = story.Shape{Servers: 5, Clients: 1, Secure: true, Init: true}

	procedures = []procedure{
		{"restart", (*operator).restartServers, []story.Shape{open3, init3}, nil},
		{"replace", (*operator).replaceServer, []story.Shape{open3, init3}, nil},
		{"replace-failed", (*operator).replaceFailedServer, []story.Shape{open3, init3}, nil},
		{"rebuild", (*operator).rebuildServers, []story.Shape{founded3, init3}, nil},
		{"raft-recover", (*operator).recoverByCommand, []story.Shape{open3, open5, init3, init5}, nil},
		{"peers-json", (*operator).recoverByFile, []story.Shape{open5, init5}, nil},
		{"restore-open", (*operator).recoverOpen, []story.Shape{open3}, nil},
		{"restore-initial-secrets", (*operator).recoverWithInitialSecrets, []story.Shape{init3}, nil},
		{"restore-encrypted", (*operator).recoverFromEncrypted, []story.Shape{init3}, nil},
		{"restore-new-secrets", (*operator).recoverWithNewSecrets, []story.Shape{founded3}, nil},
		{"upgrade", (*operator).upgradeAndRollBack, []story.Shape{open3, founded3}, previous},
		{"cutover", (*operator).cutOverAndBack, []story.Shape{open3}, agenttest.ConsulBinary},
		{"cutover-old-names", (*operator).cutOverWithOldNames, []story.Shape{open3}, agenttest.ConsulBinary},
		{"cutover-federated", (*operator).cutOverFederated, []story.Shape{open3}, agenttest.ConsulBinary},
		{"migrate", (*operator).migrateAndRollBack, []story.Shape{open3}, agenttest.ConsulBinary},
		{"read-replica", (*operator).addReadReplica, []story.Shape{open3, init3}, nil},
		{"zones", (*operator).useZones, []story.Shape{open5, init5}, nil},
		{"rename", (*operator).renameNodes, []story.Shape{open3}, nil},
		{"addresses", (*operator).changeAddresses, []story.Shape{open3, init3}, nil},
		{"maintenance", (*operator).maintainClient, []story.Shape{open3, init3}, nil},
		{"restore-running", (*operator).rehearseAndRestore, []story.Shape{open3, founded3, init3}, nil},
		{"credentials", (*operator).rotateAndRemove, []story.Shape{founded3, init3}, nil},
		{"outage", (*operator).returnFromOutage, []story.Shape{init3}, nil},
		{"adopt", (*operator).adopt, []story.Shape{open3}, nil},
		{"new-servers", (*operator).upgradeWithNewServers, []story.Shape{open3, founded3}, previous},
		{"migrate-clients", (*operator).migrateClient, []story.Shape{open3}, agenttest.ConsulBinary},
		{"own-cutover", (*operator).cutOverOwnCluster, []story.Shape{open3}, nil},
	}

	// setups run before the cluster forms, for the procedures whose cluster no shape describes.
	setups = map[string]func(*operator){
		"adopt": (*operator).secureByHand, "migrate-clients": (*operator).useConsulClient, "cutover-federated": (*operator).federate,
	}
)

// habit is how an operator follows the manual.
type habit string

const (
	careful  habit = "careful"  // waits for a healthy cluster between servers; all others never pause
	hurried  habit = "hurried"  // makes no mistake
	repeats  habit = "repeats"  // runs half of the commands twice
	early    habit = "early"    // tries steps before their turn
	wavering habit = "wavering" // gives up, goes back and starts again
)

var habits = []habit{careful, hurried, repeats, early, wavering}

// variation is what a seed decides.
type variation struct {
	Habit                 habit
	Aged                  bool // see age
	Silent                bool // a stopped machine drops packets, instead of refusing connections
	SameName, SameAddress bool // of a new machine and the one that it replaces
}

// operator follows a procedure. Its methods panic with the first *violation, which perform recovers.
type operator struct {
	*run
	variation
	random  *rand.Rand
	dir     string   // the working directory on all machines
	named   int      // how many server names are taken
	deleted []string // ACL tokens

	onStop   func(*machine)    // called when a unit has stopped; optional
	onOutput func(line string) // called for a command's output; optional
}

func TestProcedures(t *testing.T) {
	if *procedureSeeds == 0 {
		t.Skip("needs root: make procedures")
	}
	go watchOverload()
	first := cmp.Or(*firstSeed, 1+rand.Uint64N(1e9))
	var all []*history
	for i := range uint64(*procedureSeeds) {
		for _, p := range procedures {
			all = append(all, p.vary(first+i))
		}
	}
	runAll(t, all, func(h *history) {
		if h.violation != nil {
			t.Errorf("%s: %v", h.name, h.violation)
		}
	})
}

// vary gives consecutive seeds each habit in turn.
func (p procedure) vary(seed uint64) *history {
	o := &operator{random: rand.New(rand.NewPCG(seed, uint64(crc32.ChecksumIEEE([]byte(p.name)))))}
	o.variation = variation{habits[seed%uint64(len(habits))], o.coin(), o.coin(), o.coin(), o.coin()}
	return &history{
		name:   fmt.Sprint(p.name, "-seed-", seed),
		story:  story.Story{Shape: p.shapes[o.random.IntN(len(p.shapes))]},
		script: func(r *run) *violation { return o.perform(r, p) },
	}
}

func (o *operator) coin() bool { return o.random.IntN(2) == 0 }

func (o *operator) perform(r *run, p procedure) (v *violation) {
	defer func() {
		cause := recover()
		v, _ = cause.(*violation)
		if v == nil && cause != nil {
			panic(cause)
		}
	}()
	o.run, o.dir, o.named = r, r.t.TempDir(), r.story.Shape.Servers
	o.t.Logf("%s; %+v", strings.TrimSpace(o.story.String()), o.variation)
	o.prepare(p.from, setups[p.name])
	p.follow(o)
	o.require(o.checkAgreement, o.check, o.checkWatches)
	return nil
}

func (o *operator) prepare(from *string, setup func(*operator)) {
	if from != nil && *from == "" {
		o.t.Skip("needs the previous release and HashiCorp Consul: make procedures CONSUL=PATH")
	}
	if from != nil {
		o.previous, o.model.FromConsul = *from, from != previous
		for _, n := range o.model.Nodes {
			n.Previous = from == previous || !n.Name.IsClient()
		}
	}
	binary, err := exec.LookPath("consul")
	agenttest.Check(o.t, errors.Join(err, os.Symlink(binary, o.dir+"/consul"), os.Symlink(o.secrets, o.dir+"/secrets")))
	o.args = []string{"-hcl", "raft_trailing_logs = 5"}
	if !o.story.Shape.Secure {
		o.args = append(o.args, "-hcl", `addresses { http = "0.0.0.0" }`)
	}
	if setup != nil {
		setup(o)
	}
	o.must(forms, o.form())
	for _, n := range o.model.Nodes {
		o.machines[n.Name].previous = n.Previous
	}
	if o.Aged {
		o.age()
	}
}

func (o *operator) must(r rule, err error) {
	o.require(func() *violation { return violated(r, err) })
}

func (o *operator) require(checks ...func() *violation) {
	v := firstViolation(checks...)
	if v != nil {
		panic(v)
	}
}

// settle waits until the cluster is whole, and checks it.
func (o *operator) settle() { o.require(o.checkAgreement, o.check) }

// settleIfCareful is the pause that only a careful operator makes.
func (o *operator) settleIfCareful() {
	if o.Habit == careful {
		o.settle()
	}
}

// await waits for an effect that the manual promises.
func (o *operator) await(effect func() error) { o.must(works, eventually(agenttest.Patience, effect)) }

// withWayBack runs the steps. A wavering operator first gives up after one of them, and goes back.
func (o *operator) withWayBack(back func(), steps ...func()) {
	if o.Habit == wavering {
		steps = slices.Concat(steps[:1+o.random.IntN(len(steps))], []func(){back, o.settle}, steps)
	}
	for _, step := range steps {
		step()
	}
}

// do runs a passage that must succeed.
func (o *operator) do(m *machine, p passage, placeholders ...string) {
	o.expect(o.try(m, p, placeholders...), 0)
}

func (o *operator) expect(res result, statuses ...int) {
	if !slices.Contains(statuses, res.status) {
		o.must(works, fmt.Errorf("exit status %d: %.1000s", res.status, res.output))
	}
}

// try runs a passage up to its first command that fails.
func (o *operator) try(m *machine, p passage, placeholders ...string) (res result) {
	var exports string
	for _, command := range p.commands(o.t) {
		if strings.HasPrefix(command, "export ") {
			exports += command + "; "
			continue
		}
		res = o.explained(o.shell(m, exports+command, placeholders...))
		if res.status != 0 {
			break
		}
		if o.Habit == repeats && o.coin() {
			o.explained(o.shell(m, exports+command, slices.Concat(placeholders, shortWait)...))
		}
	}
	return res
}

// shortWait keeps a mistake from waiting for minutes until it is rejected.
var shortWait = []string{"-wait=5m", "-wait=2s", "-wait=2m", "-wait=2s"}

func (o *operator) explained(res result) result {
	if res.status < 0 {
		o.must(works, fmt.Errorf("it did not finish: %.1000s", res.output))
	}
	if res.status > 0 && res.output == "" {
		o.must(explains, fmt.Errorf("exit status %d without output", res.status))
	}
	return res
}

// tooEarly tries a passage before its turn, if that is the operator's habit, and reports whether it succeeded.
func (o *operator) tooEarly(m *machine, p passage, placeholders ...string) bool {
	return o.Habit == early && o.try(m, p, slices.Concat(placeholders, shortWait)...).status == 0
}
