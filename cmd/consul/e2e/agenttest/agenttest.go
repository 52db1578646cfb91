// Package agenttest runs agents for tests: each is a process with its own ports, data and
// output, which a test can interrupt, kill and restart.
//
//	test ──Start, Signal, Kill, Restart──▶ process of the program
//	     ◀──output, addresses, exit status──
//
// StartServer and StartCluster start whole datacenters.
// The program is the "consul" that Main has installed, unless Options.Binary names another.
// A package that uses agenttest must call Main in its TestMain.
//
// When a test ends, its agents are killed. A test fails if one of its agents has printed a
// stack trace or a data race. The package uses only what an agent shows outside of its
// process, and imports none of the agent's packages.
package agenttest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
)

const (
	// Patience is how long a test waits for anything before it fails. It is long, since the
	// machine may be busy with other work.
	Patience = 60 * time.Second
	// The time between two checks of a condition grows from minPollInterval to maxPollInterval, so a long wait costs little CPU time.
	minPollInterval = 10 * time.Millisecond
	maxPollInterval = 200 * time.Millisecond
	// attempts limits how often an agent is started again because another process has taken
	// one of its ports.
	attempts = 5
)

// Options describe the agent to start. The zero value is a client agent.
type Options struct {
	Name    string   // of the node; default "agent"
	Addr    string   // loopback address of all its listeners; default 127.0.0.1
	Args    []string // more arguments, after the flags for name, addresses, ports and data; see Bootstrap
	Env     []string // more environment variables
	DataDir string   // default: a new one, removed after the test
	Binary  string   // default: the binary under test
	Token   string   // the management token, for Agent.Manager; see ACLs
	LogDir  string   // a directory that keeps the output of all runs in NAME.log; optional
	GRPC    bool     // open a plaintext gRPC port for proxies; see Agent.GRPCAddr
	Peering bool     // open a gRPC port with TLS for peers

	// Ports that are 0 are replaced by free ports or, on a Host, by the standard ports.
	Ports Ports

	// Launch may change the command before it starts, for example to set limits.
	// Optional.
	Launch func(*exec.Cmd)

	// Host is the machine that the agent runs on; nil means this one.
	Host   Host
	Client string // the address for -client; default: Addr
}

func (o *Options) setDefaults(t testing.TB) {
	t.Helper()
	o.Name, o.Addr = cmp.Or(o.Name, "agent"), cmp.Or(o.Addr, "127.0.0.1")
	o.Client = cmp.Or(o.Client, o.Addr)
	if o.DataDir == "" {
		o.DataDir = filepath.Join(t.TempDir(), "data")
	}
	if o.isConsul() {
		o.Ports.RPC = Default // Consul has had no such flag since 0.8
	}
	if o.Host != nil {
		for i, port := range o.Ports.all() {
			*port = cmp.Or(*port, *standardPorts.all()[i])
		}
	}
	o.Ports.fill(t, o.Addr)
}

// isConsul reports whether the agent is HashiCorp Consul.
func (o *Options) isConsul() bool { return o.Binary != "" && o.Binary == *ConsulBinary }

// Host is a machine in a test network, such as [network.Host].
type Host interface {
	Start(cmd *exec.Cmd) error
	Dial(ctx context.Context, network, address string) (net.Conn, error)
}

// Bootstrap returns the arguments for a server that bootstraps a cluster alone, followed by
// more.
func Bootstrap(more ...string) []string { return append([]string{"-server", "-bootstrap"}, more...) }

// Agent is an agent in a process of its own. The process may have ended. The methods are not
// safe for concurrent use.
type Agent struct {
	Name    string
	DataDir string
	Ports   Ports

	// Addr is an IP address. The others are IP address and port.
	Addr, HTTPAddr, DNSAddr, RPCAddr, ServerAddr, LANAddr, WANAddr, GRPCAddr string

	t      testing.TB
	opts   Options
	cmd    *exec.Cmd
	exited chan struct{} // closed when the process has ended
	output *output
	log    io.Writer // output, and the file in Options.LogDir

	http            *http.Client // shared by client and manager
	client, manager *api.Client
}

// Start starts an agent and waits until it is running and answers over HTTP. It does not
// wait for a leader; see AwaitLeader.
func Start(t testing.TB, o Options) *Agent {
	t.Helper()
	for range attempts {
		a := Launch(t, o)
		err := a.ready()
		if err == nil {
			return a
		}
		a.Kill()
		if !a.portInUse() {
			t.Fatalf("agent %s: %v; its output:\n%s", a.Name, err, a.Output())
		}
	}
	t.Fatalf("another process has taken a port of the agent in each of %d attempts", attempts)
	return nil
}

// Launch starts an agent and does not wait. It is also for an agent that cannot start.
func Launch(t testing.TB, o Options) *Agent {
	t.Helper()
	DependOnSources(t)
	o.setDefaults(t)
	p := o.Ports
	a := &Agent{
		Name: o.Name, DataDir: o.DataDir, Ports: p, Addr: o.Addr,
		HTTPAddr: at(o.Client, p.HTTP), DNSAddr: at(o.Client, p.DNS), RPCAddr: at(o.Client, p.RPC),
		ServerAddr: at(o.Addr, p.Server), LANAddr: at(o.Addr, p.SerfLAN), WANAddr: at(o.Addr, p.SerfWAN),
		t: t, opts: o, output: &output{},
	}
	a.opts.Args = append(a.reserveGRPC(), o.Args...)
	a.http, a.log = a.HTTPClient(), a.output
	a.client, a.manager = a.newClient(""), a.newClient(o.Token)
	if o.LogDir != "" {
		file, err := os.Create(filepath.Join(o.LogDir, o.Name+".log"))
		Check(t, err)
		t.Cleanup(func() { file.Close() })
		a.log = io.MultiWriter(a.output, file)
	}
	a.launch()
	t.Cleanup(a.cleanup)
	return a
}

// reserveGRPC reserves the gRPC ports that the options ask for, and returns their flags.
func (a *Agent) reserveGRPC() (flags []string) {
	if a.opts.GRPC {
		port := FreePort(a.t)
		a.GRPCAddr, flags = at(a.opts.Client, port), []string{"-grpc-port", fmt.Sprint(port)}
	}
	if a.opts.Peering {
		flags = append(flags, "-grpc-tls-port", fmt.Sprint(FreePort(a.t)))
	} else if a.opts.GRPC || a.opts.isConsul() { // Consul does not start if the default port is in use
		flags = append(flags, "-grpc-tls-port", "-1")
	}
	return flags
}

// launch starts the process.
func (a *Agent) launch() {
	a.t.Helper()
	a.http.CloseIdleConnections() // to the previous process
	a.cmd = command(a.opts.Binary, a.args()...)
	a.cmd.Env = append(a.cmd.Env, a.opts.Env...)
	a.cmd.Stdout, a.cmd.Stderr = a.log, a.log // the same writer, which keeps the order of the lines
	if a.opts.Launch != nil {
		a.opts.Launch(a.cmd)
	}
	if err := a.start(a.cmd); err != nil {
		a.t.Fatalf("start agent %s: %v", a.Name, err)
	}
	cmd, exited := a.cmd, make(chan struct{})
	a.exited = exited
	go func() {
		cmd.Wait() //nolint:errcheck // cmd.ProcessState has the exit status
		close(exited)
	}()
}

// start starts a command on the agent's host.
func (a *Agent) start(cmd *exec.Cmd) error {
	if a.opts.Host == nil {
		return cmd.Start()
	}
	return a.opts.Host.Start(cmd)
}

func (a *Agent) args() []string {
	args := []string{"agent", "-node", a.Name, "-data-dir", a.DataDir, "-bind", a.Addr, "-client", a.opts.Client}
	if a.opts.isConsul() {
		args = append(args, "-hcl", "disable_update_check = true") // it would contact a host on the Internet
	}
	return append(append(args, a.Ports.flags()...), a.opts.Args...)
}

// command returns a command for the program, without environment variables that would
// change its behaviour.
func command(binary string, args ...string) *exec.Cmd {
	cmd := exec.Command(cmp.Or(binary, "consul"), args...)
	cmd.Env = append(os.Environ(), "COMP_LINE=", "CONSUL_RPC_ADDR=", "GORACE=atexit_sleep_ms=0", "AWS_EC2_METADATA_DISABLED=true")
	return cmd
}

// An agent of Consul prints the end of the banner before the line that it is running.
var (
	running     = regexp.MustCompile(`(?m)^==> Consul agent running!$|"@message":"Consul agent running!"`)
	endOfBanner = regexp.MustCompile(`(?m)(^==> |"@message":")Log data will now stream in`)
)

// ready waits until the agent has printed that it is running, with the whole banner, and answers over HTTP.
func (a *Agent) ready() error {
	client := a.HTTPClient()
	defer client.CloseIdleConnections()
	answers := func() bool {
		resp, err := client.Get("http://" + a.HTTPAddr + "/v1/status/leader")
		if err != nil {
			return false
		}
		io.Copy(io.Discard, resp.Body) //nolint:errcheck // the content does not matter
		resp.Body.Close()
		return true
	}
	if err := a.poll("print that it is running", func() bool {
		text := a.output.String()
		return a.opts.isConsul() || running.MatchString(text) && endOfBanner.MatchString(text)
	}); err != nil {
		return err
	}
	return a.poll("answer over HTTP", answers)
}

// portInUse reports whether the agent could not start because a process outside the tests has
// taken one of its ports.
func (a *Agent) portInUse() bool { return strings.Contains(a.Output(), "address already in use") }

// poll calls condition until it returns true. It returns an error after Patience, or if the
// process ends. what completes the error "did not ...".
func (a *Agent) poll(what string, condition func() bool) error {
	deadline := time.NewTimer(Patience)
	defer deadline.Stop()
	for began := time.Now(); ; {
		if condition() {
			return nil
		}
		select {
		case <-time.After(min(max(time.Since(began)/20, minPollInterval), maxPollInterval)):
		case <-a.exited:
			if condition() { // the last output may have made it true
				return nil
			}
			return fmt.Errorf("ended before it did %s", what)
		case <-deadline.C:
			return fmt.Errorf("did not %s within %v", what, Patience)
		}
	}
}

// Await waits until condition returns true. The test fails after Patience, or if the agent
// ends before. what completes the error "did not ...".
func (a *Agent) Await(what string, condition func() bool) {
	a.t.Helper()
	if err := a.poll(what, condition); err != nil {
		a.t.Fatalf("agent %s: %v; its output:\n%s", a.Name, err, a.Output())
	}
}

// AwaitLeader waits until the agent knows a leader, and returns the leader's address.
func (a *Agent) AwaitLeader() (addr string) {
	a.t.Helper()
	status := a.Client().Status()
	a.Await("know a leader", func() bool {
		var err error
		addr, err = status.Leader()
		return err == nil && addr != ""
	})
	return addr
}

// AwaitOutput waits until the output since the last start matches the regular expression, and
// returns the match. In the expression, ^ and $ match at the ends of each line.
func (a *Agent) AwaitOutput(expr string) (match string) {
	a.t.Helper()
	re := regexp.MustCompile("(?m)" + expr)
	a.Await("print "+expr, func() bool {
		at := re.FindStringIndex(a.output.String())
		if at != nil {
			match = a.output.String()[at[0]:at[1]]
		}
		return at != nil
	})
	return match
}

// Output returns the standard output and standard error since the last start.
func (a *Agent) Output() string { return a.output.String() }

// Client returns the client for the agent's HTTP API. It is the same for each call, so that the test does not exceed the agent's
// limit of connections from one address. Requests time out after Patience.
func (a *Agent) Client() *api.Client { return a.client }

// Manager is like Client, but sends Options.Token.
func (a *Agent) Manager() *api.Client { return a.manager }

// SetManagementToken replaces the token of Manager, for a cluster that generates its own.
func (a *Agent) SetManagementToken(token string) { a.manager = a.newClient(token) }

func (a *Agent) newClient(token string) *api.Client {
	client, err := api.NewClient(&api.Config{Address: a.HTTPAddr, HttpClient: a.http, Token: token})
	Check(a.t, err)
	return client
}

// WriteConfig writes config entries.
func (a *Agent) WriteConfig(t testing.TB, entries ...api.ConfigEntry) {
	t.Helper()
	for _, entry := range entries {
		if _, _, err := a.Manager().ConfigEntries().Set(entry, nil); err != nil {
			t.Fatalf("%s %s: %v", entry.GetKind(), entry.GetName(), err)
		}
	}
}

// Dial connects to an address from the agent's host.
func (a *Agent) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if a.opts.Host != nil {
		return a.opts.Host.Dial(ctx, network, address)
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

// HTTPClient returns a new HTTP client, which can connect to HTTPAddr. It has its own
// connections. Requests time out after Patience.
func (a *Agent) HTTPClient() *http.Client {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.MaxIdleConnsPerHost = transport.MaxIdleConns
	transport.DialContext, transport.Proxy = a.Dial, nil
	return &http.Client{Transport: transport, Timeout: Patience}
}

// Consul runs a command of the program against the agent, and returns its output and its
// exit status.
func (a *Agent) Consul(args ...string) (stdout, stderr string, status int) {
	a.t.Helper()
	cmd := command(a.opts.Binary, args...)
	cmd.Env = append(cmd.Env, "CONSUL_RPC_ADDR="+a.RPCAddr, "CONSUL_HTTP_ADDR="+a.HTTPAddr)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := a.start(cmd)
	if err == nil {
		late := time.AfterFunc(Patience, func() { cmd.Process.Kill() }) //nolint:errcheck // Wait returns the error
		err = cmd.Wait()
		late.Stop()
	}
	if err != nil && !errors.As(err, new(*exec.ExitError)) {
		a.t.Fatalf("consul %s: %v", strings.Join(args, " "), err)
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

// Signal sends a signal to the process, if it has not ended.
func (a *Agent) Signal(sig os.Signal) {
	a.t.Helper()
	if err := a.cmd.Process.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
		a.t.Fatalf("signal %v to agent %s: %v", sig, a.Name, err)
	}
}

// Interrupt sends SIGINT, as Ctrl-C does. By default, the agent leaves the cluster and stops.
func (a *Agent) Interrupt() { a.t.Helper(); a.Signal(os.Interrupt) }

// Terminate sends SIGTERM, as service managers do. By default, a server stops without
// leaving the cluster.
func (a *Agent) Terminate() { a.t.Helper(); a.Signal(syscall.SIGTERM) }

// Pause suspends the process. Its connections stay open, and it answers nothing.
func (a *Agent) Pause() { a.t.Helper(); a.signalByName("STOP") }

// Resume lets a suspended process continue.
func (a *Agent) Resume() { a.t.Helper(); a.signalByName("CONT") }

// signalByName sends a signal that package syscall does not have on every platform.
func (a *Agent) signalByName(name string) {
	a.t.Helper()
	if out, err := exec.Command("sh", "-c", fmt.Sprintf("kill -%s %d", name, a.Pid())).CombinedOutput(); err != nil && !a.Ended() {
		a.t.Fatalf("signal %s to agent %s: %v: %s", name, a.Name, err, out)
	}
}

// Pid returns the ID of the process.
func (a *Agent) Pid() int { return a.cmd.Process.Pid }

// Ended reports whether the process has ended.
func (a *Agent) Ended() bool {
	select {
	case <-a.exited:
		return true
	default:
		return false
	}
}

// Wait waits until the process has ended, and returns its exit status, or -1 if it was
// killed by a signal.
func (a *Agent) Wait() int {
	a.t.Helper()
	deadline := time.NewTimer(Patience)
	defer deadline.Stop()
	select {
	case <-a.exited:
		return a.cmd.ProcessState.ExitCode()
	case <-deadline.C:
		a.t.Fatalf("agent %s did not end within %v; its output:\n%s", a.Name, Patience, a.Output())
		return 0
	}
}

// Kill kills the process and waits until it has ended. It does nothing if the process has
// ended before.
func (a *Agent) Kill() {
	a.cmd.Process.Signal(syscall.SIGKILL) //nolint:errcheck // an error means that the process has ended
	<-a.exited
}

// Restart starts the agent again with the same data and ports, and waits until it is ready. It
// kills the process first if it is still running. Output then returns only the new output.
func (a *Agent) Restart() {
	a.t.Helper()
	for range attempts {
		a.Relaunch()
		err := a.ready()
		if err == nil {
			return
		}
		a.Kill()
		if !a.portInUse() {
			a.t.Fatalf("agent %s: %v; its output:\n%s", a.Name, err, a.Output())
		}
	}
	a.t.Fatalf("agent %s: its ports are taken", a.Name)
}

// Relaunch is like Restart, but does not wait for the agent.
func (a *Agent) Relaunch() {
	a.t.Helper()
	a.Kill()
	a.checkOutput()
	a.output.reset()
	a.launch()
}

// cleanup kills the agent at the end of the test.
func (a *Agent) cleanup() {
	a.Kill()
	a.checkOutput()
	if a.t.Failed() {
		a.t.Logf("output of agent %s:\n%s", a.Name, a.Output())
	}
}

// crashPattern matches the output of a panic, a stack trace, or a data race.
var crashPattern = regexp.MustCompile(`(?m)^(panic:|fatal error:|goroutine \d+ \[|WARNING: DATA RACE|\s+\S+\.go:\d+ \+0x)`)

// checkOutput fails the test if the output of the agent matches crashPattern.
func (a *Agent) checkOutput() {
	if a.opts.isConsul() && strings.Contains(a.Output(), "panic: failed to save current term: database not open") {
		return // a race in Consul's own shutdown
	}
	if match := crashPattern.FindString(withoutHarmlessRace(a.Output())); match != "" {
		a.t.Errorf("agent %s printed %q; its output:\n%s", a.Name, strings.TrimSpace(match), a.Output())
	}
}

// output collects the output of a process.
type output struct {
	mu   sync.Mutex // writes come while the test reads
	text []byte
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.text = append(o.text, p...)
	return len(p), nil
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return string(o.text)
}

func (o *output) reset() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.text = nil
}
