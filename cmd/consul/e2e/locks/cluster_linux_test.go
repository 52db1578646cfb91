package locks

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/network"
)

func TestMain(m *testing.M) { agenttest.Main(m) }

// job takes a slot, starts a descendant, and exits when descriptor 3 has a line. The descendant runs until descriptor 4 is closed.
const job = `
name=$1 slots=$2 descendant=$3
until [ $slots = 0 ] || { exec 9>slot$slots; flock -n 9; }; do slots=$((slots - 1)); done
[ $slots = 0 ] && echo $name >>overlaps
case $descendant in
plain) sh -c 'read x <&4' & ;;
stubborn) sh -c 'trap "" TERM HUP; read x <&4' & ;;
detached) (setsid sh -c 'trap "" TERM; read x <&4' &) ;;
esac
touch $name.started
read x <&3
`

var descendants = []string{"none", "plain", "stubborn", "detached"}

// cluster has three servers, a client agent, and the contenders for one lock.
type cluster struct {
	*agenttest.Cluster
	t          *testing.T
	network    *network.Network
	dir        string
	slots      int
	contenders []*contender
}

// contender is a `consul lock` in its own process group.
type contender struct {
	name, dir string
	agent     int
	pid       int
	finish    *os.File      // a line makes the command exit
	exited    chan struct{} // closed when status is set
	status    int
	abandoned bool // it may never exit
}

func startCluster(t *testing.T, slots int) *cluster {
	agenttest.RequireProgram(t, "flock")
	hosts, err := network.New(t, 4)
	agenttest.Require(t, err)
	c := &cluster{t: t, network: hosts, dir: t.TempDir(), slots: slots}
	c.Cluster = agenttest.StartCluster(t, agenttest.Spec{Servers: 3, Clients: 1, Hosts: hosts.Hosts, Options: agenttest.Options{LogDir: t.ArtifactDir()}})
	agenttest.AwaitVoters(c.Servers...)
	agenttest.Check(t, os.WriteFile(filepath.Join(c.dir, "job"), []byte(job), 0o600))
	return c
}

// contend starts a contender on an agent's host.
func (c *cluster) contend(agent int, descendant string, flags ...string) *contender {
	k := &contender{name: fmt.Sprint("job", len(c.contenders)+1), dir: c.dir, agent: agent, exited: make(chan struct{})}
	cmd := exec.Command("consul", slices.Concat(
		[]string{"lock", "-http-addr=" + c.Agents()[agent].HTTPAddr, "-name=" + k.name, fmt.Sprint("-n=", c.slots)}, flags,
		[]string{"jobs", "sh", "job", k.name, fmt.Sprint(c.slots), descendant},
	)...)
	log, err := os.Create(filepath.Join(c.t.ArtifactDir(), k.name+".log"))
	agenttest.Check(c.t, err)
	defer log.Close()
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = c.dir, log, log, &syscall.SysProcAttr{Setpgid: true}
	for range 2 {
		r, w, err := os.Pipe()
		agenttest.Check(c.t, err)
		c.t.Cleanup(func() { r.Close(); w.Close() })
		if cmd.ExtraFiles = append(cmd.ExtraFiles, r); k.finish == nil {
			k.finish = w
		}
	}
	agenttest.Check(c.t, c.network.Hosts[agent].Start(cmd))
	k.pid, c.contenders = cmd.Process.Pid, append(c.contenders, k)
	go func() {
		defer close(k.exited)
		_ = cmd.Wait() // the status says more
		k.status = cmd.ProcessState.ExitCode()
	}()
	c.t.Cleanup(func() { k.signalGroup(syscall.SIGKILL); <-k.exited })
	return k
}

// overlaps returns the commands that have found all slots taken.
func (c *cluster) overlaps() []string {
	text, _ := os.ReadFile(filepath.Join(c.dir, "overlaps")) // it should not exist
	return strings.Fields(string(text))
}

// sessionOf returns a contender's latest session, or "".
func sessionOf(k *contender, via *agenttest.Agent) (id string, err error) {
	sessions, _, err := via.Client().Session().List(nil)
	var latest uint64
	for _, s := range sessions {
		if s.Name == k.name && s.CreateIndex > latest {
			id, latest = s.ID, s.CreateIndex
		}
	}
	return id, err
}

func (c *cluster) destroySession(k *contender, via *agenttest.Agent) {
	agenttest.Retry(c.t, "destroy a session", func() error {
		id, err := sessionOf(k, via)
		if id != "" {
			_, err = via.Client().Session().Destroy(id, nil)
		}
		return err
	})
}

func (k *contender) started() bool {
	_, err := os.Stat(filepath.Join(k.dir, k.name+".started"))
	return err == nil
}

func (k *contender) running() bool {
	select {
	case <-k.exited:
		return false
	default:
		return true
	}
}

func (k *contender) signal(sig syscall.Signal) { k.kill(k.pid, sig) }

func (k *contender) signalGroup(sig syscall.Signal) { k.kill(-k.pid, sig) }

func (k *contender) kill(target int, sig syscall.Signal) {
	if k.running() {
		_ = syscall.Kill(target, sig) // it may have just exited
	}
}
