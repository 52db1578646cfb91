package debug

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// captures are the values of -capture, in the order in which the output lists them.
var captures = []string{"metrics", "logs", "pprof", "host", "agent", "members"}

// The lower limits of -interval and -duration. The agent sends metrics every ten seconds.
const (
	debugMinInterval = 5 * time.Second
	debugMinDuration = 10 * time.Second
)

// debugTime is the format of times in the names of files and directories.
const debugTime = "2006-01-02T15-04-05Z0700"

// debugCommand records the state of an agent over some minutes.
type debugCommand struct {
	cli.HTTPCommand
	captures           cli.List
	interval, duration time.Duration
	archive            bool
	output             string
}

func newDebugCommand(ui cli.UI) cli.Command {
	c := &debugCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "debug",
		Summary: "Capture diagnostics from an agent",
		About: `
Captures diagnostics from the agent for a period of time: its log at TRACE
level, metrics, configuration without secrets, host information, members and,
if enable_debug is set, Go profiles. The archive contains JSON files and
profiles. The log can contain sensitive data.

Ctrl-C stops the capture early and keeps what was collected.`,
		Example: `
$ consul debug -duration=1m
Starting debugger and capturing static information...
 Agent Version: '2.0.4'
      Interval: '30s'
      Duration: '1m0s'
        Output: 'consul-debug-2026-03-04T05-06-07Z.tar.gz'
       Capture: 'metrics, logs, pprof, host, agent, members'
...
Saved debug archive: consul-debug-2026-03-04T05-06-07Z.tar.gz`,
	})}
	c.Flags.BoolVar(&c.archive, "archive", true, "pack the output directory into an archive, then remove the directory")
	c.Flags.Var(&c.captures, "capture", "capture only `TARGET`: "+strings.Join(captures, ", ")+"; can be repeated")
	c.Flags.DurationVar(&c.duration, "duration", 5*time.Minute, "capture for `DURATION`, at least 10s")
	c.Flags.DurationVar(&c.interval, "interval", 30*time.Second, "capture heap and goroutine profiles every `DURATION`, at least 5s")
	c.Flags.StringVar(&c.output, "output", "", "write to the directory `PATH` and to PATH.tar.gz (default consul-debug-TIMESTAMP)")
	return c
}

// Run implements cli.Command.
func (c *debugCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	if !ok {
		return 1
	}
	if err := c.checkFlags(); err != nil {
		return c.UsageError(err)
	}
	self, err := agent.Agent().Self()
	if err != nil {
		return c.RequestFailed("querying Consul agent", err)
	}
	if debug, _ := self["DebugConfig"]["EnableDebug"].(bool); !debug && slices.Contains(c.captures, "pprof") {
		c.UI.Warn("[WARN] Unable to capture pprof. Set enable_debug to true on target agent to enable profiling.")
		c.captures = slices.DeleteFunc(c.captures, func(name string) bool { return name == "pprof" })
	}
	if err := os.Mkdir(c.output, 0o700); err != nil {
		return c.Failed("Error creating the output directory: %s", err)
	}
	version, _ := self["Config"]["Version"].(string)
	ctx, stop := cli.SignalContext() // before the output invites the user to press Ctrl-C
	defer stop()
	c.announce(version)
	r := &recording{debugCommand: c, agent: agent}
	r.run(ctx)
	if err := r.writeIndex(version); err != nil {
		return c.Failed("Error creating index document: %s", err)
	}
	if err := c.pack(); err != nil {
		return c.Failed("Archive creation failed: %s; the recorded files are in %s", err, c.output)
	}
	c.UI.Output("Saved debug archive: " + c.result())
	return 0
}

// checkFlags returns an error if a flag has an invalid value, and sets the defaults.
func (c *debugCommand) checkFlags() error {
	for i, name := range c.captures {
		if name == "cluster" { // Consul's former name, which scripts still use
			c.captures[i] = "members"
			continue
		}
		if !slices.Contains(captures, name) {
			return fmt.Errorf("-capture must be one of %s, got %q", strings.Join(captures, ", "), name)
		}
	}
	if len(c.captures) == 0 {
		c.captures = slices.Clone(captures)
	}
	switch {
	case c.interval < debugMinInterval:
		return fmt.Errorf("-interval is %s, but must be at least %s", c.interval, debugMinInterval)
	case c.duration < debugMinDuration:
		return fmt.Errorf("-duration is %s, but must be at least %s", c.duration, debugMinDuration)
	case c.duration < c.interval:
		return fmt.Errorf("-duration %s is shorter than -interval %s", c.duration, c.interval)
	}
	if c.output == "" {
		c.output = "consul-debug-" + time.Now().UTC().Format(debugTime)
	}
	return nil
}

// result is the path of the archive, or of the directory if there is no archive.
func (c *debugCommand) result() string {
	if c.archive {
		return c.output + archiveExt
	}
	return c.output
}

func (c *debugCommand) announce(version string) {
	c.UI.Output("Starting debugger and capturing static information...")
	for _, line := range [][2]string{
		{" Agent Version", version}, {"      Interval", c.interval.String()}, {"      Duration", c.duration.String()},
		{"        Output", c.result()}, {"       Capture", strings.Join(c.captures, ", ")},
	} {
		c.UI.Output(fmt.Sprintf("%s: '%s'", line[0], cli.Printable(line[1])))
	}
}

// pack makes the archive, and removes the directory that it was made from.
func (c *debugCommand) pack() error {
	if !c.archive {
		return nil
	}
	if err := tarGz(c.output, c.result()); err != nil {
		return err
	}
	return os.RemoveAll(c.output)
}

// recording records from an agent. Its parts run concurrently, and each writes its own files.
type recording struct {
	*debugCommand
	agent *api.Client
}

// run records until the duration is over or the user ends it. If a part fails, run prints a
// warning and the other parts continue.
func (r *recording) run(user context.Context) {
	ctx, cancel := context.WithTimeout(user, r.duration)
	defer cancel()
	parts := []struct {
		capture, name string
		record        func(context.Context) error
	}{
		{"host", "host.json", r.json("host.json", func() (any, error) { return r.agent.Agent().Host() })},
		{"agent", "agent.json", r.json("agent.json", func() (any, error) { return r.agent.Agent().Self() })},
		{"members", "members.json", r.json("members.json", func() (any, error) { return r.agent.Agent().Members(true) })},
		{"metrics", "metrics.json", r.stream("metrics.json", r.agent.Agent().MetricsStream)},
		{"logs", "consul.log", r.log},
		{"pprof", "profile.prof", r.stream("profile.prof", func(context.Context) (io.ReadCloser, error) {
			return r.agent.Debug().PProf(user, "profile", int(r.duration.Seconds())) // the answer comes after the duration, when ctx has ended
		})},
		{"pprof", "heap and goroutines", r.snapshots},
	}
	type outcome struct {
		name string
		err  error
	}
	outcomes, started := make(chan outcome), 0
	for _, part := range parts {
		if slices.Contains(r.captures, part.capture) {
			started++
			go func() { outcomes <- outcome{part.name, part.record(ctx)} }()
		}
	}
	for range started {
		if o := <-outcomes; o.err != nil && !errors.Is(o.err, context.DeadlineExceeded) && !errors.Is(o.err, context.Canceled) {
			r.UI.Warn(fmt.Sprintf("[WARN] %s could not be recorded: %s", o.name, r.HTTP.Explain(o.err)))
		}
	}
}

// json returns a function that writes the result of a request to a file, as JSON.
func (r *recording) json(name string, request func() (any, error)) func(context.Context) error {
	return func(context.Context) error {
		answer, err := request()
		if err != nil {
			return err
		}
		return r.writeJSON(name, answer)
	}
}

func (r *recording) writeJSON(name string, v any) error {
	text, err := json.MarshalIndent(v, "", "\t")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(r.output, name), append(text, '\n'), 0o600)
}

// stream returns a function that copies a streamed response to a file until ctx ends.
func (r *recording) stream(name string, request func(context.Context) (io.ReadCloser, error)) func(context.Context) error {
	return func(ctx context.Context) error {
		answer, err := request(ctx)
		if err != nil {
			return err
		}
		defer answer.Close()
		return r.copy(name, answer)
	}
}

func (r *recording) copy(name string, from io.Reader) error {
	f, err := os.OpenFile(filepath.Join(r.output, name), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, from)
	return errors.Join(err, f.Close())
}

// log records the agent's log at TRACE.
func (r *recording) log(ctx context.Context) error {
	lines, err := r.agent.Agent().Monitor("TRACE", ctx.Done(), nil)
	if err != nil {
		return err
	}
	reader, writer := io.Pipe()
	go func() {
		defer writer.Close()
		for {
			select {
			case line, more := <-lines:
				if !more || line == "" { // the client sends empty lines without end once the stream has closed
					return
				}
				if _, err := io.WriteString(writer, line+"\n"); err != nil {
					return
				}
			case <-ctx.Done():
				return
			}
		}
	}()
	defer reader.Close()
	return r.copy("consul.log", reader)
}

// snapshots records the heap and the goroutines, first immediately and then once an interval.
func (r *recording) snapshots(ctx context.Context) error {
	tick := time.NewTicker(r.interval)
	defer tick.Stop()
	for n := 0; ; n++ {
		now := time.Now().UTC()
		dir := now.Format(debugTime)
		if err := os.MkdirAll(filepath.Join(r.output, dir), 0o700); err != nil {
			return err
		}
		for name, request := range map[string]func() ([]byte, error){"heap.prof": r.agent.Debug().Heap, "goroutine.prof": r.agent.Debug().Goroutine} {
			profile, err := request()
			if err == nil {
				err = os.WriteFile(filepath.Join(r.output, dir, name), profile, 0o600)
			}
			if err != nil {
				return err
			}
		}
		r.UI.Output(fmt.Sprintf("Capture successful %s (%d)", now.Format(time.RFC3339), n))
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// writeIndex writes index.json, which describes the recording.
func (r *recording) writeIndex(version string) error {
	return r.writeJSON("index.json", struct {
		Version, AgentVersion, Interval, Duration string
		Targets                                   []string
	}{"1", version, r.interval.String(), r.duration.String(), r.captures})
}
