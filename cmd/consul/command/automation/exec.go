package automation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/cmd/consul/cli"
)

// execEvent is the event that tells agents about a job.
const execEvent = "_rexec"

// exitExec is the exit status of exec if the command has failed, has not finished, or has run nowhere.
const exitExec = 2

// execCommand runs a program on the nodes of a datacenter.
type execCommand struct {
	cli.HTTPCommand
	node, service, tag cli.Pattern
	prefix             string
	shell, verbose     bool
	wait, replication  time.Duration
}

func newExecCommand(ui cli.UI) cli.Command {
	c := &execCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:     "exec",
		Operands: "COMMAND...",
		Summary:  "Run a command on the cluster's nodes",
		About: `
Runs COMMAND on every node in the datacenter, or on the nodes that the options
select, and streams the output. If COMMAND is -, a script is read from
standard input. Only agents with disable_remote_exec = false take part, and
they run COMMAND as their own user.

COMMAND runs in a shell unless -shell=false is set. The output passes through
the KV store, so keep it small. The exit status is 2 if COMMAND fails on any
node, does not finish, or runs on no node.

Ctrl-C stops waiting. Commands that have started keep running until their
agent stops, and their output is lost.`,
		Example: `
$ consul exec -service=web uptime
    alder: 15:04:05 up 12 days,  3:21,  0 users,  load average: 0.08, 0.03, 0.05
==> alder: finished with exit code 0
1 / 1 node(s) completed / acknowledged

$ consul exec -node='^db' - < check-disks.sh`,
	})}
	c.FlagsFirst = true // COMMAND has flags of its own
	c.ServerFlags()
	c.Flags.Var(&c.node, "node", "run only on nodes whose name matches `REGEXP`")
	c.Flags.Var(&c.service, "service", "run only on nodes with a service whose name or ID matches `REGEXP`")
	c.Flags.Var(&c.tag, "tag", "run only on nodes where that service has a tag that matches `REGEXP`; requires -service")
	c.Flags.StringVar(&c.prefix, "prefix", execEvent, "KV `PREFIX` for the command and its output; the agents need access to it")
	c.Flags.BoolVar(&c.shell, "shell", true, "run COMMAND in a shell")
	c.Flags.DurationVar(&c.wait, "wait", 2*time.Second, "exit after `DURATION` without activity, or twice that while commands are running")
	c.Flags.DurationVar(&c.replication, "wait-repl", 200*time.Millisecond, "wait `DURATION` for the servers to replicate COMMAND before agents read it")
	c.Flags.BoolVar(&c.verbose, "verbose", false, "print progress messages")
	return c
}

// execSpec is the program as the agents read it. The fields are Consul's.
type execSpec struct {
	Command string   `json:",omitempty"`
	Args    []string `json:",omitempty"`
	Script  []byte   `json:",omitempty"`
	Wait    time.Duration
}

// Run implements cli.Command.
func (c *execCommand) Run(args []string) int {
	agent, operands, ok := c.ParseAndConnect(args, 1, -1)
	if !ok {
		return 1
	}
	spec, err := c.spec(operands)
	if err != nil {
		return c.UsageError(err)
	}
	ctx, stop := cli.SignalContext()
	defer stop()
	session, end, err := c.newSession(ctx, agent)
	if err != nil {
		return c.Failed("Failed to create session: %s", c.HTTP.Explain(err))
	}
	c.progress("Created remote execution session: %s", session)
	job := &execJob{agent: agent, folder: path.Join(c.prefix, session) + "/", session: session}
	defer func() {
		end() // first: agents cannot write any more then
		if err := job.remove(); err != nil {
			c.Failed("Could not delete the keys under %s: %s", job.folder, c.HTTP.Explain(err))
		}
	}()
	if err := c.start(ctx, job, spec); err != nil {
		if ctx.Err() != nil {
			return 1
		}
		return c.Failed("%s", c.HTTP.Explain(err))
	}
	return c.follow(ctx, job)
}

// spec returns the program that the operands stand for.
func (c *execCommand) spec(operands []string) (*execSpec, error) {
	c.prefix = strings.Trim(c.prefix, "/")
	s := &execSpec{Wait: c.wait}
	switch {
	case c.wait <= 0 || c.replication < 0:
		return nil, errors.New("-wait must be positive, and -wait-repl cannot be negative")
	case c.tag.Re != nil && c.service.Re == nil:
		return nil, errors.New("-tag needs -service")
	case c.prefix == "":
		return nil, errors.New("-prefix cannot be empty")
	case len(operands) == 1 && operands[0] == cli.StandardStream:
		if !c.shell {
			return nil, errors.New("a script on standard input needs a shell: remove -shell=false")
		}
		var err error
		if s.Script, err = cli.ReadOperand(cli.StandardStream); err != nil {
			return nil, err
		}
		if len(s.Script) == 0 {
			return nil, errors.New("there is no script on standard input")
		}
	case c.shell:
		s.Command = strings.Join(operands, " ")
	default:
		s.Args = operands
	}
	return s, nil
}

// NewSession creates the session of the job. In another datacenter it belongs to a server, because the agent has no node there.
func (c *execCommand) newSession(ctx context.Context, agent *api.Client) (id string, end func(), err error) {
	self, err := cli.ReadAgentConfig(agent)
	if err != nil {
		return "", nil, err
	}
	if c.HTTP.Datacenter == "" || c.HTTP.Datacenter == self.Datacenter {
		return cli.NewSession(ctx, agent, "Remote Exec", api.SessionBehaviorDelete)
	}
	servers, _, err := agent.Health().Service("consul", "", true, c.Query().WithContext(ctx))
	if err != nil {
		return "", nil, err
	}
	if len(servers) == 0 {
		return "", nil, fmt.Errorf("datacenter %s has no healthy server", c.HTTP.Datacenter)
	}
	return cli.KeepSession(ctx, agent, agent.Session().CreateNoChecks, &api.SessionEntry{
		Name: fmt.Sprintf("Remote Exec via %s@%s", self.NodeName, self.Datacenter), Node: servers[0].Node.Node, Behavior: api.SessionBehaviorDelete,
	})
}

// start stores the program, and tells the agents about it.
func (c *execCommand) start(ctx context.Context, job *execJob, spec *execSpec) error {
	if err := job.put(ctx, spec); err != nil {
		return fmt.Errorf("Failed to create job file: %w", err)
	}
	c.progress("Uploaded remote execution spec")
	if !wallclock.Pause(ctx, c.replication) {
		return ctx.Err()
	}
	payload, err := json.Marshal(map[string]string{"Prefix": c.prefix, "Session": job.session})
	if err != nil {
		return err
	}
	event := &api.UserEvent{Name: execEvent, Payload: payload, NodeFilter: c.node.String(), ServiceFilter: c.service.String(), TagFilter: c.tag.String()}
	id, _, err := job.agent.Event().Fire(event, (&api.WriteOptions{}).WithContext(ctx))
	if err != nil {
		return fmt.Errorf("Failed to fire event: %w", err)
	}
	c.progress("Fired remote execution event: %s", id)
	return nil
}

// follow prints what the agents report, until there is no news for a while, and returns the exit status.
func (c *execCommand) follow(ctx context.Context, job *execJob) int {
	results := newExecResults(c.verbose)
	started := time.Now()
	for last := started; ; {
		patience := c.wait
		if results.running() {
			patience *= 2
		}
		left := time.Until(last.Add(patience))
		if left <= 0 {
			break
		}
		news, err := job.next(ctx, left)
		if ctx.Err() != nil {
			return 1
		}
		if err != nil {
			return c.Failed("Failed to read results: %s", c.HTTP.Explain(err))
		}
		if len(news) > 0 {
			last = time.Now()
		}
		c.print(results.add(news))
	}
	c.print(results.rest())
	c.UI.Info(fmt.Sprintf("%d / %d node(s) completed / acknowledged", results.ended, results.begun))
	c.progress("Completed in %0.2f seconds", time.Since(started).Seconds())
	if results.begun == 0 {
		c.UI.Error("No agent responded. To take part, an agent needs disable_remote_exec = false and a token with key:write for " + c.prefix)
	}
	if results.begun == 0 || results.failed || results.running() {
		return exitExec
	}
	return 0
}

func (c *execCommand) print(lines []string) {
	for _, line := range lines {
		c.UI.Output(cli.Printable(line))
	}
}

// progress prints a message if -verbose is set.
func (c *execCommand) progress(format string, args ...any) {
	if c.verbose {
		c.UI.Info(fmt.Sprintf(format, args...))
	}
}
