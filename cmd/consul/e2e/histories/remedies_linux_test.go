package histories

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"

	"github.com/actor-consul/consul/cmd/consul/e2e/histories/model"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// The commands in the status that the operator of a history runs.
var (
	joinCommand    = regexp.MustCompile(`(?m)^ +consul join .*$`)
	removalCommand = regexp.MustCompile(`(?m)^ +consul (?:force-leave|operator raft remove-peer|credentials remove)\b.*[ =](\S+)$`)
)

const recoverCommand = "consul operator raft recover"

// command runs a command line on an agent's machine. The operator interrupts it after a while, because `credentials remove` waits
// for a rotation, which in turn waits for the removal of any other lost machine.
func (r *run) command(p *process, line string) (string, error) {
	ctx, cancel := context.WithTimeout(r.t.Context(), operatorTimeout)
	defer cancel()
	var output strings.Builder
	cmd := exec.CommandContext(ctx, "sh", "-c", "exec "+line)
	cmd.Env, cmd.Stdout, cmd.Stderr = []string{"PATH=" + os.Getenv("PATH"), "CONSUL_HTTP_TOKEN=" + r.token}, &output, &output
	err := r.network.Hosts[r.machines[story.Name(p.Name)].host].Start(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	prompt := p.Name + "$ " + strings.TrimSpace(line)
	r.journal.note("%s\n%s", prompt, &output)
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", prompt, err, &output)
	}
	return output.String(), err
}

// advice returns the status as an agent prints it.
func (r *run) advice(p *process) string {
	text, _ := r.command(p, "consul status -detailed") // it fails whenever there is a problem
	return text
}

// joinAsAdvised runs the joins that the status prints on the agents that miss a member. The operator fills in a placeholder.
func (r *run) joinAsAdvised() (failures error) {
	advised := false
	for _, p := range r.working(anyNode) {
		missing, _ := r.unseenBy(p) // after an error, all are missing
		if len(missing) == 0 {
			continue
		}
		for _, line := range joinCommand.FindAllString(r.advice(p), -1) {
			_, err := r.command(p, strings.ReplaceAll(line, "ADDRESS", missing[0].Addr))
			advised, failures = true, errors.Join(failures, err)
		}
	}
	if !advised {
		return errors.New("no status names `consul join`")
	}
	return failures
}

// removeAsAdvised runs the commands that the status prints for the machines that are permanently gone. The other conditions of
// the agreement show whether that was enough.
func (r *run) removeAsAdvised(p *process) error {
	gone := map[string]*model.Node{}
	for _, name := range r.model.Names(func(n *model.Node) bool { return n.Destroyed }) {
		m := r.machines[name]
		for _, word := range append([]string{m.nodeName(), r.nodeID(m)}, m.formerIDs...) {
			gone[word] = r.model.Node(name)
		}
	}
	if len(gone) == 0 || r.problems(p) == nil {
		return nil
	}
	for _, match := range removalCommand.FindAllStringSubmatch(r.advice(p), -1) {
		if n := gone[match[1]]; n != nil {
			n.Registered = false
			_, err := r.command(p, match[0])
			return err
		}
	}
	return nil
}

// recoverAsAdvised runs the recovery on a server whose status names it.
func (r *run) recoverAsAdvised(p *process) error {
	text := r.advice(p)
	if !strings.Contains(text, recoverCommand) {
		return fmt.Errorf("the status of %s does not name `%s`: %s", p.Name, recoverCommand, text)
	}
	_, err := r.command(p, recoverCommand+" -confirm")
	return err
}
