//go:build bench

package bench

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

// TestBenchFifty runs three servers and 47 client agents on one machine. It measures how long it takes until all of
// them see another agent join, leave or fail, and the memory of each. It asserts only that they see it.
func TestBenchFifty(t *testing.T) {
	began := time.Now()
	f := &fifty{t: t, Cluster: agenttest.StartCluster(t, agenttest.Spec{
		Servers: 3, Clients: 47, Options: agenttest.Options{Addr: "127.15.2.1", Args: []string{"-log-level", "warn"}},
	})}
	f.Leader()
	for _, a := range f.Agents() {
		a.Await("see all fifty", func() bool {
			members, _ := a.Client().Agent().Members(false)
			return len(members) == 50
		})
	}
	f.add("all fifty see each other", time.Since(began))
	realtime.Sleep(restTime) // the agents return unused memory meanwhile
	f.measureMemory("client agent, idle", f.Clients)
	f.measureMemory("server, idle", f.Servers)

	guest := agenttest.Start(t, agenttest.Options{Name: "guest", Addr: "127.15.2.51", Args: append(f.Join(), "-log-level", "warn")})
	f.measureStatus("all see a join", guest, agenttest.Alive)
	guest.Interrupt()
	f.measureStatus("all see it leave", guest, agenttest.Left)
	guest.Wait()
	guest.Restart()
	f.measureStatus("all see it come back", guest, agenttest.Alive)
	guest.Kill()
	f.measureStatus("all see it fail", guest, agenttest.Failed)
	fmt.Printf("\n%s\n", strings.Join(f.lines, "\n"))
}

// fifty is a cluster of fifty agents.
type fifty struct {
	*agenttest.Cluster
	t     *testing.T
	lines []string // of the output
}

// measureStatus measures the time until all agents see the guest with a status.
func (f *fifty) measureStatus(what string, guest *agenttest.Agent, status int) {
	f.t.Helper()
	began := time.Now()
	for _, a := range f.Agents() {
		a.AwaitMember(guest.Name, status)
	}
	f.add(what, time.Since(began))
}

// add adds a time to the output.
func (f *fifty) add(what string, took time.Duration) {
	f.lines = append(f.lines, fmt.Sprintf("%-28s %8.2f s", what, took.Seconds()))
}

// measureMemory adds the memory of agents to the output: the resident memory of each, and its proportional share, in
// which shared pages are divided among their processes.
func (f *fifty) measureMemory(what string, agents []*agenttest.Agent) {
	var resident, share []float64
	for _, a := range agents {
		resident = append(resident, mapped(f.t, a.Pid(), "Rss:"))
		share = append(share, mapped(f.t, a.Pid(), "Pss:"))
	}
	slices.Sort(resident)
	slices.Sort(share)
	f.lines = append(f.lines, fmt.Sprintf("%-28s %8.1f MiB resident (%.1f at most), %.1f MiB its share",
		what, resident[len(resident)/2], resident[len(resident)-1], share[len(share)/2]))
}

// mapped returns a value of a process's smaps_rollup in MiB, or 0 if the system does not provide it.
func mapped(t *testing.T, pid int, figure string) float64 {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", pid))
	if err != nil {
		return 0
	}
	var kib float64
	for line := range strings.Lines(string(text)) {
		fmt.Sscanf(line, figure+" %f kB", &kib) //nolint:errcheck // most lines do not match
	}
	return kib / 1024
}
