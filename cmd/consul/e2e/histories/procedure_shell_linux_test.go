package histories

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// standIns forwards the commands that manage a machine to the test, and waits for each to finish.
const standIns = `exec 3>&1
stand_in() { echo "stand-in: $*" >&3; read -r; }
systemctl() { stand_in systemctl "$@"; }
apt() { stand_in "$@"; }
install() { stand_in install "$@"; }
consul() { [ "$1" != leave ] || stand_in leave; command "$INSTALLED" "$@"; }
`

const commandTimeout = 2 * agenttest.Patience

// result is the outcome of a command.
type result struct {
	status int
	output string
}

// shell runs a command on a machine. The placeholders are pairs of the manual's text and its replacement.
func (o *operator) shell(m *machine, command string, placeholders ...string) (res result) {
	command = strings.NewReplacer(slices.Concat(placeholders, []string{
		"NAME", string(m.name), "/opt/consul", m.dataDir(), "/etc/consul.d", m.dir, "/usr/bin/consul", filepath.Join(m.dir, "consul"),
	})...).Replace(command)
	o.lastStep = fmt.Sprintf("%s$ %s", m.name, command)
	o.journal.note("%s", o.lastStep)
	ctx, cancel := context.WithCancel(o.t.Context())
	defer cancel()
	go func() {
		poll(pollInterval, commandTimeout, func() bool { return ctx.Err() != nil })
		cancel()
	}()
	cmd := exec.CommandContext(ctx, "bash", "-c", standIns+command)
	cmd.Dir, cmd.Env, cmd.SysProcAttr = o.dir, o.environment(m), &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	cmd.Stderr = cmd.Stdout
	agenttest.Check(o.t, errors.Join(inputErr, outputErr, o.network.Hosts[m.host].Start(cmd)))
	for lines := bufio.NewScanner(output); lines.Scan(); {
		o.journal.note("  %s", lines.Text())
		request, isRequest := strings.CutPrefix(lines.Text(), "stand-in: ")
		if isRequest {
			o.standIn(m, request)
			_, _ = fmt.Fprintln(input) // the exit status shows a shell that was killed
			continue
		}
		res.output += lines.Text() + "\n"
		if o.onOutput != nil {
			o.onOutput(lines.Text())
		}
	}
	_ = cmd.Wait() // see ProcessState
	res.status = cmd.ProcessState.ExitCode()
	return res
}

func (o *operator) environment(m *machine) []string {
	env := []string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + o.dir, "CHECKPOINT_DISABLE=1", "INSTALLED=consul"}
	if m.previous {
		env = append(env, "INSTALLED="+o.previous)
	}
	if o.token != "" {
		agenttest.Check(o.t, os.WriteFile(filepath.Join(o.dir, "management.token"), []byte(o.token), 0o600))
		env = append(env, "CONSUL_HTTP_TOKEN_FILE=management.token")
	}
	return env
}

func (o *operator) standIn(m *machine, request string) {
	switch request {
	case "leave":
		o.record(story.Leave, m)
	case "systemctl stop consul", "systemctl disable --now consul":
		o.stopUnit(m)
	case "systemctl start --no-block consul", "systemctl enable --now --no-block consul":
		o.startUnit(m)
	case "systemctl restart consul":
		o.stopUnit(m)
		fallthrough
	case "systemctl start consul":
		o.startUnit(m)
		o.must(works, m.process.awaitReady(commandTimeout))
	default:
		if !strings.HasPrefix(request, "install ") {
			o.t.Fatalf("%q has no stand-in", request)
		}
		m.previous = strings.Contains(request, "previous")
	}
}

func (o *operator) startUnit(m *machine) {
	if m.process != nil && !m.process.Ended() {
		return
	}
	o.power(m, true)
	n := o.model.Node(m.name)
	if n == nil { // it is not in the cluster yet
		o.spawn(m)
		return
	}
	n.Previous = m.previous
	o.record(story.Start, m)
	o.launch(m)
}

func (o *operator) stopUnit(m *machine) {
	o.record(story.Stop, m)
	killed := m.process.Ended() && m.process.Wait() < 0 // the test has killed it
	m.process.Signal(syscall.SIGTERM)
	if killed || m.previous && o.previous == *agenttest.ConsulBinary {
		m.process.Wait() // Consul exits with 1 unless it leaves
	} else {
		o.must(keepsAlive, m.process.awaitExit())
	}
	o.power(m, false)
	if o.onStop != nil {
		o.onStop(m)
	}
}

// power makes a stopped machine silent, if the variation asks for that.
func (o *operator) power(m *machine, on bool) {
	o.off = slices.DeleteFunc(o.off, func(host int) bool { return host == m.host })
	if !on && o.Silent {
		o.off = append(o.off, m.host)
	}
	o.filterPackets()
}

// record tells the model of an event that is about to happen.
func (o *operator) record(verb story.Verb, m *machine) {
	o.require(o.checkVotersKept, o.checkApplications)
	if verb == story.Add || o.model.Node(m.name) != nil {
		o.model.Apply(story.On(verb, m.name))
		o.model.EndStep(nil)
		o.dropApplications(false)
	}
}
