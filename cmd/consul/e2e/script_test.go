package e2e

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

// scriptState has the agents that a script has started, by name.
type scriptState struct {
	t      testing.TB
	agents map[string]*agenttest.Agent
	loads  []*scriptLoad
}

type scriptStateKey struct{}

// newScriptState sets up the state of a script. Its agents are killed when the script ends.
func newScriptState(env *testscript.Env) error {
	s := &scriptState{t: env.T().(testing.TB), agents: map[string]*agenttest.Agent{}}
	env.Values[scriptStateKey{}] = s
	env.Defer(func() {
		for _, a := range s.agents {
			a.Kill()
		}
	})
	return nil
}

// agentCommands are the commands of scripts that start and use agents. Those that wait fail
// after agenttest.Patience. Where a command sets the output, the next line can check it with
// stdout.
//
//	agent NAME [ARG...]     start an agent and wait until it is running;
//	                        for a name that was used before, restart that agent
//	await NAME REGEXP       wait until a line of the agent's output matches
//	banner NAME FILE        compare the agent's output before the log with FILE
//	story NAME FILE         check that the agent's output has the lines of FILE, in this order
//	said NAME               set the output to that of the agent
//	signal NAME INT|...     send a signal to the agent
//	insist NAME INT|...     send a signal repeatedly until the agent has ended
//	ended NAME STATUS       wait until the agent has ended, and check its exit status
//	refused [ARG...]        start an agent, which must exit with 1 and one line of error
//	until REGEXP ARG...     run consul ARG... until it succeeds and its output matches
//	stream REGEXP ARG...    run consul ARG... until its output matches, then interrupt it
//	hang URL                begin a write, and leave it unfinished until the script ends
//	get URL                 set the output to the content of a URL
//	look REGEXP URL         get a URL until its content matches
//	holds REGEXP FILE       read a file until its content matches
//	dig HOST:PORT NAME TYPE set the output to the answer of a DNS server
//	taken VAR [HOST:PORT]   open a port, for TCP and UDP, until the script ends; VAR has its number
//
// $ADDR, $HTTP, $DNS, $RPC, $SERVER, $LAN and $WAN are the addresses of the agent that was
// started last. Those of any agent are in $NAME_HTTP and so on. Commands such as `consul
// members` use the agent that was started last.
var agentCommands = map[string]func(*testscript.TestScript, bool, []string){
	"agent":   startAgent,
	"await":   await,
	"banner":  compareBanner,
	"story":   compareStory,
	"said":    said,
	"signal":  sendSignal,
	"insist":  insist,
	"ended":   ended,
	"refused": refused,
	"until":   until,
	"stream":  stream,
	"hang":    hang,
	"get":     get,
	"look":    look,
	"holds":   holds,
	"dig":     dig,
	"taken":   taken,
}

func usage(ts *testscript.TestScript, wrong bool, text string) {
	if wrong {
		ts.Fatalf("usage: %s", text)
	}
}

// agentNamed returns the agent that the script has started under this name.
func agentNamed(ts *testscript.TestScript, name string) *agenttest.Agent {
	a := ts.Value(scriptStateKey{}).(*scriptState).agents[name]
	if a == nil {
		ts.Fatalf("there is no agent %s", name)
	}
	return a
}

func startAgent(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg || len(args) == 0, "agent NAME [ARG...]")
	s := ts.Value(scriptStateKey{}).(*scriptState)
	a := s.agents[args[0]]
	if a != nil {
		a.Restart()
		return
	}
	o := agenttest.Options{Name: args[0], Args: args[1:]}
	for _, name := range []string{"GOMAXPROCS", "CONSUL_HTTP_TOKEN_FILE", "CREDENTIALS_DIRECTORY"} {
		if value := ts.Getenv(name); value != "" {
			o.Env = append(o.Env, name+"="+value)
		}
	}
	a = agenttest.Start(s.t, o)
	s.agents[a.Name] = a
	for name, value := range map[string]string{
		"ADDR": a.Addr, "DATA": a.DataDir, "HTTP": a.HTTPAddr, "DNS": a.DNSAddr, "RPC": a.RPCAddr,
		"SERVER": a.ServerAddr, "LAN": a.LANAddr, "WAN": a.WANAddr, "SERVER_PORT": strconv.Itoa(a.Ports.Server),
	} {
		ts.Setenv(name, value)
		ts.Setenv(a.Name+"_"+name, value)
	}
	ts.Setenv("CONSUL_RPC_ADDR", a.RPCAddr)
	ts.Setenv("CONSUL_HTTP_ADDR", a.HTTPAddr)
}

func await(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg || len(args) != 2, "await NAME REGEXP")
	agentNamed(ts, args[0]).AwaitOutput(args[1])
}

const endOfBanner = "==> Log data will now stream in as it occurs:\n\n"

func compareBanner(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg || len(args) != 2, "banner NAME FILE")
	agentNamed(ts, args[0]).AwaitOutput(regexp.QuoteMeta(endOfBanner)) // the agent answers requests before it has printed the whole banner
	got, _, found := strings.Cut(agentNamed(ts, args[0]).Output(), endOfBanner)
	if got += endOfBanner; !found {
		ts.Fatalf("no banner in:\n%s", got)
	}
	if want := expand(ts, args[1]); got != want {
		ts.Fatalf("the banner is\n%s\nwant\n%s", got, want)
	}
}

// expand returns the text of a file of the script, with its variables replaced.
func expand(ts *testscript.TestScript, file string) string {
	return os.Expand(ts.ReadFile(file), ts.Getenv)
}

func compareStory(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg || len(args) != 2, "story NAME FILE")
	rest := agentNamed(ts, args[0]).Output()
	for line := range strings.Lines(expand(ts, args[1])) {
		i := strings.Index(rest, strings.TrimSuffix(line, "\n"))
		if i < 0 {
			ts.Fatalf("missing, or in the wrong order: %sin\n%s", line, agentNamed(ts, args[0]).Output())
		}
		_, rest, _ = strings.Cut(rest[i:], "\n")
	}
}

func said(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg || len(args) != 1, "said NAME")
	fmt.Fprint(ts.Stdout(), agentNamed(ts, args[0]).Output())
}

var signalsByName = map[string]os.Signal{
	"INT": os.Interrupt, "TERM": syscall.SIGTERM, "HUP": syscall.SIGHUP, "KILL": syscall.SIGKILL,
}

func sendSignal(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg || len(args) != 2 || signalsByName[args[1]] == nil, "signal NAME INT|TERM|HUP|KILL")
	agentNamed(ts, args[0]).Signal(signalsByName[args[1]])
}

func insist(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg || len(args) != 2 || signalsByName[args[1]] == nil, "insist NAME INT|TERM|HUP|KILL")
	a := agentNamed(ts, args[0])
	a.Await("end after repeated signals", func() bool {
		if a.Ended() {
			return true
		}
		a.Signal(signalsByName[args[1]])
		return false
	})
}

func ended(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg || len(args) != 2, "ended NAME STATUS")
	a := agentNamed(ts, args[0])
	if got := strconv.Itoa(a.Wait()); got != args[1] {
		ts.Fatalf("%s exited with %s, want %s; its output:\n%s", args[0], got, args[1], a.Output())
	}
}

func refused(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg, "refused [ARG...]")
	var stderr bytes.Buffer
	a := agenttest.Launch(ts.Value(scriptStateKey{}).(*scriptState).t, agenttest.Options{
		Args:   args,
		Launch: func(cmd *exec.Cmd) { cmd.Stderr = &stderr },
	})
	status := a.Wait()
	fmt.Fprint(ts.Stdout(), a.Output())
	fmt.Fprint(ts.Stderr(), stderr.String())
	reason, _, _ := strings.Cut(stderr.String(), "    To run another agent")
	if n := strings.Count(reason, "\n"); status != 1 || n != 1 {
		ts.Fatalf("exited with %d after %d lines of errors, want 1 after one line:\n%s", status, n, stderr.String())
	}
}

func until(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg || len(args) < 2, "until REGEXP ARG...")
	re, err := regexp.Compile("(?m)" + args[0])
	ts.Check(err)
	poll(ts, "consul "+strings.Join(args[1:], " ")+" did not print "+args[0], func() bool {
		out, err := consulCommand(ts, args[1:]).Output()
		if err != nil || !re.Match(out) {
			return false
		}
		fmt.Fprintf(ts.Stdout(), "%s", out)
		return true
	})
}

// poll calls try until it returns true. After agenttest.Patience, the script fails with message.
func poll(ts *testscript.TestScript, message string, try func() bool) {
	if !realtime.Poll(25*time.Millisecond, agenttest.Patience, try) {
		ts.Fatalf("%s within %v", message, agenttest.Patience)
	}
}

func look(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg || len(args) != 2, "look REGEXP URL")
	re, err := regexp.Compile("(?m)" + args[0])
	ts.Check(err)
	poll(ts, args[1]+" did not show "+args[0], func() bool {
		_, body := fetch(ts, args[1])
		return re.Match(body)
	})
}

func holds(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg || len(args) != 2, "holds REGEXP FILE")
	re, err := regexp.Compile("(?m)" + args[0])
	ts.Check(err)
	poll(ts, args[1]+" did not hold "+args[0], func() bool {
		content, err := os.ReadFile(ts.MkAbs(args[1]))
		return err == nil && re.Match(content)
	})
}

func stream(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg || len(args) < 2, "stream REGEXP ARG...")
	re, err := regexp.Compile(args[0])
	ts.Check(err)
	cmd := consulCommand(ts, args[1:])
	out, err := cmd.StdoutPipe()
	ts.Check(err)
	ts.Check(cmd.Start())
	late := time.AfterFunc(agenttest.Patience, func() { cmd.Process.Kill() }) //nolint:errcheck // Wait returns the error
	defer late.Stop()
	lines, found := bufio.NewScanner(out), false
	for lines.Scan() {
		fmt.Fprintln(ts.Stdout(), lines.Text())
		if !found && re.MatchString(lines.Text()) {
			found = true
			ts.Check(cmd.Process.Signal(os.Interrupt))
		}
	}
	if err := cmd.Wait(); err != nil || !found {
		ts.Fatalf("consul %s: %v; did it print %s: %t", strings.Join(args[1:], " "), err, args[0], found)
	}
}

// consulCommand returns a command of the program that uses the agent started last.
func consulCommand(ts *testscript.TestScript, args []string) *exec.Cmd {
	cmd := exec.Command("consul", args...)
	cmd.Env = append(os.Environ(), "CONSUL_RPC_ADDR="+ts.Getenv("CONSUL_RPC_ADDR"), "CONSUL_HTTP_ADDR="+ts.Getenv("CONSUL_HTTP_ADDR"), "GORACE=atexit_sleep_ms=0")
	return cmd
}

func hang(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg || len(args) != 1, "hang URL")
	host, path, _ := strings.Cut(args[0], "/")
	conn, err := net.Dial("tcp", host)
	ts.Check(err)
	ts.Defer(func() { conn.Close() })
	_, err = fmt.Fprintf(conn, "PUT /%s HTTP/1.1\r\nHost: %s\r\nContent-Length: 10\r\nExpect: 100-continue\r\n\r\n", path, host)
	ts.Check(err)
	_, err = bufio.NewReader(conn).ReadString('\n') // "100 Continue": the agent has received the headers
	ts.Check(err)
}

func get(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg || len(args) != 1, "get URL")
	status, body := fetch(ts, args[0])
	if status != http.StatusOK {
		ts.Fatalf("%s: %d, %s", args[0], status, body)
	}
	fmt.Fprintf(ts.Stdout(), "%s", body)
}

func fetch(ts *testscript.TestScript, url string) (status int, body []byte) {
	resp, err := (&http.Client{Timeout: agenttest.Patience}).Get("http://" + url)
	ts.Check(err)
	defer resp.Body.Close()
	body, err = io.ReadAll(resp.Body)
	ts.Check(err)
	return resp.StatusCode, body
}

func dig(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg || len(args) != 3, "dig HOST:PORT NAME TYPE")
	query := new(dns.Msg).SetQuestion(dns.Fqdn(args[1]), dns.StringToType[args[2]])
	query.Id = 63911
	answer, _, err := (&dns.Client{Timeout: agenttest.Patience}).Exchange(query, args[0])
	ts.Check(err)
	fmt.Fprint(ts.Stdout(), answer)
}

func taken(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, neg || len(args) == 0, "taken VAR [HOST:PORT]")
	addr := at(agenttest.FreePort(ts.Value(scriptStateKey{}).(*scriptState).t)) // a port that the kernel chooses for TCP may be in use for UDP
	if len(args) > 1 {
		addr = args[1]
	}
	tcp, err := net.Listen("tcp", addr)
	ts.Check(err)
	ts.Defer(func() { tcp.Close() })
	udp, err := net.ListenPacket("udp", tcp.Addr().String())
	ts.Check(err)
	ts.Defer(func() { udp.Close() })
	ts.Setenv(args[0], strconv.Itoa(tcp.Addr().(*net.TCPAddr).Port))
}
