package histories

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/network"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/model"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// machine is where a node runs. It outlives the node's processes.
type machine struct {
	name story.Name
	dir  string // holds the data directory and the configuration

	host int              // the index in the network
	disk *network.Machine // nil unless the story delays this node's disk

	settings        model.Settings
	bootstrapExpect int
	founder         bool     // it creates the secure cluster
	joined          bool     // it has had the join of the by-hand recipe
	repointed       bool     // its retry_join names the second cluster
	seeds           []string // if set, its retry_join
	previous        bool     // a procedure has the previous release installed
	omitted         []string // the flags that a procedure has replaced with settings

	formerIDs []string // the node IDs on its lost disks

	renames   int      // see nodeName
	catalogIP string   // its address when the cluster was last at rest with a leader
	rebuilt   *machine // the second cluster's agent that has taken its name and address, or nil

	process  *process // the latest one
	endFault func()   // nil without a fault
	lock     heldLock

	application *application // nil: none
}

func (m *machine) dataDir() string    { return filepath.Join(m.dir, "data") }
func (m *machine) configFile() string { return filepath.Join(m.dir, "config.json") }

// nodeID returns "" if the node has not generated its ID yet.
func (r *run) nodeID(m *machine) string {
	if r.story.Shape.FixedIDs {
		return fixedID(m.name)
	}
	id, _ := os.ReadFile(filepath.Join(m.dataDir(), "node-id"))
	return strings.TrimSpace(string(id))
}

func (r *run) ip(name story.Name) string { return r.network.Hosts[r.machines[name].host].IP }

func (r *run) newMachine(name story.Name) *machine {
	m := &machine{name: name, dir: r.t.TempDir(), settings: r.model.SettingsFor(name)}
	r.machines[name] = m
	r.assignHost(m)
	if r.provision != nil {
		r.provision(m)
	}
	return m
}

// assignHost gives a machine an address that the history has not used.
func (r *run) assignHost(m *machine) {
	m.host = r.hosts
	r.hosts++
	if r.story.Shape.SlowDisks && !m.name.IsClient() || slices.ContainsFunc(r.story.Events(), func(e story.Event) bool {
		return (e.Verb == story.HangDisk || e.Verb == story.SlowDisk) && e.Nodes[0] == m.name
	}) {
		var err error
		m.disk, err = r.network.Hosts[m.host].Intercept(r.t, unix.SYS_FSYNC, unix.SYS_FDATASYNC)
		agenttest.Check(r.t, err)
		r.resetDisk(m)
	}
}

// launch starts a node's process, and does not wait.
func (r *run) launch(m *machine) *process {
	r.spawn(m)
	if m.name != story.Neighbour {
		r.writer.use(m.process)
	}
	return m.process
}

// spawn is launch without the writes through the new process.
func (r *run) spawn(m *machine) {
	r.configure(m)
	o := agenttest.Options{
		Name: string(m.name), Addr: r.network.Hosts[m.host].IP, Client: "127.0.0.1", DataDir: m.dataDir(), Host: r.network.Hosts[m.host],
		Ports: agenttest.Ports{RPC: -1, SerfWAN: -1}, Args: append([]string{"-hcl", timing, "-config-dir", m.dir}, r.args...),
		Env: []string{"GOGC=100"}, // otherwise, agents that wait for a CPU grow their heaps, which adds to the overload
		Launch: func(cmd *exec.Cmd) {
			output := io.MultiWriter(cmd.Stdout, &lineWriter{journal: r.journal, source: m.name})
			cmd.Stdout, cmd.Stderr = output, output
			for _, flag := range m.omitted {
				i := slices.Index(cmd.Args, flag)
				if i >= 0 {
					cmd.Args = slices.Delete(cmd.Args, i, i+2)
				}
			}
		},
	}
	if !r.story.Shape.Slow() {
		o.Args = append(o.Args, "-hcl", detection)
	}
	if m.renames > 0 {
		o.Args = append(o.Args, "-node", m.nodeName())
	}
	if m.disk != nil {
		o.Host = m.disk
	}
	node := r.model.Node(m.name)
	if m.previous || node != nil && node.Previous {
		o.Binary = r.previous
	}
	m.process = newProcess(r.t, agenttest.Launch(r.t, o), r.token)
	m.process.nodeName = m.nodeName()
}

// kill ends a node's process, and with it the node's fault.
func (m *machine) kill() {
	if m.process != nil {
		m.process.Kill()
	}
	m.heal()
}

func (m *machine) heal() {
	if m.endFault != nil {
		m.endFault()
	}
	m.endFault = nil
}
