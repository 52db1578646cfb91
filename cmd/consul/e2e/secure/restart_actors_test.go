package secure

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages"
)

// TestRestartEveryActor restarts each actor of a client agent, a follower and the leader through the CLI. Meanwhile, applications at the
// client agent write, resolve names, hold a lock, watch a key and use the mesh.
func TestRestartEveryActor(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, 0)
	app := startApplications(c)
	leader := c.leader()
	follower := c.servers[(slices.Index(c.servers, leader)+1)%len(c.servers)]
	rounds := 1
	if *long {
		rounds = 10
	}
	before := map[*machine]resources{}
	for _, m := range c.all() {
		before[m] = m.resources()
	}
	for _, m := range slices.Repeat([]*machine{app.machine, follower, leader}, rounds) {
		for _, actor := range m.actors() {
			if actor.Name != "raft" && (actor.Name != "catalog" || m == app.machine) {
				app.restart(m, actor.Name)
			}
		}
	}
	app.checkNothingLost()
	c.awaitWorking()
	c.awaitClean()
	for _, m := range c.all() {
		if output := m.Output(); strings.Contains(output, "EventMemberFailed") || strings.Contains(output, "[ERR") {
			t.Errorf("%s has seen a member fail, or has logged an error", m.Name)
		}
		agenttest.Retry(t, m.Name+" keeps resources", func() error { return m.resources().exceed(before[m]) })
	}
	if audited := strings.Count(app.read("audit/audit.json"), "/v1/agent/actors/restart/"); audited < rounds*len(app.actors()) {
		t.Errorf("the audit log has %d restarts of %d", audited, rounds*len(app.actors()))
	}
}

func (m *machine) actors() (all []messages.ActorInfo) {
	m.c.Helper()
	stdout, err := m.consul("actors", "-format=json")
	agenttest.Check(m.c, errors.Join(err, json.Unmarshal([]byte(stdout), &all)))
	return all
}

type resources struct{ goroutines, descriptors int }

func (m *machine) resources() (r resources) {
	m.c.Helper()
	self, err := m.Manager().Agent().Self()
	agenttest.Check(m.c, err)
	r.goroutines, err = strconv.Atoi(fmt.Sprint(self["Stats"]["runtime"].(map[string]any)["goroutines"]))
	files, errFiles := os.ReadDir(fmt.Sprintf("/proc/%d/fd", m.Pid()))
	agenttest.Check(m.c, errors.Join(err, errFiles))
	r.descriptors = len(files)
	return r
}

// exceed allows for the connections that agents open when they first need them.
func (r resources) exceed(before resources) error {
	if r.goroutines > before.goroutines+20 || r.descriptors > before.descriptors+6 {
		return fmt.Errorf("it has %+v, and had %+v", r, before)
	}
	return nil
}

// applications run on a client agent's machine.
type applications struct {
	*machine
	stop       func()
	restarting atomic.Pointer[string] // "NODE ACTOR"
	succeeded  map[string]*atomic.Int64
	written    []string // the keys whose writes were acknowledged
	lockEnded  <-chan struct{}
	watched    string // the file to which the watch's handler appends
}

func startApplications(c *cluster) *applications {
	a := &applications{watched: filepath.Join(c.TempDir(), "watched"), succeeded: map[string]*atomic.Int64{}}
	a.machine = c.join("c1", c.joinToken(), "-grpc-tls-port=8503", "-hcl", fmt.Sprintf(`
		services { name = "db", port = 9000, token = %[1]q, connect { sidecar_service {} } }
		services { name = "web", port = 8080, token = %[1]q, connect { sidecar_service { proxy { upstreams = [{ destination_name = "db", local_bind_port = 9191 }] } } } }
		watches = [{ type = "key", key = "watched", token = %[1]q, args = ["sh", "-c", "cat >>%[2]s"] },
			{ type = "event", name = "deploy", token = %[1]q, args = ["sh", "-c", "cat >>%[2]s"] }]`, c.token, a.watched))
	c.clients = append(c.clients, a.machine)
	c.awaitWorking()
	c.consul("intention", "create", "web", "db")
	c.consul("event", "-name=deploy", "one")
	a.awaitWatched(firstEvent)
	a.serveEcho()
	a.background("connect", "proxy", "-all", "-grpc-ca-file", filepath.Join(a.DataDir, "secure", "ca.pem"))
	a.lockEnded = a.background("lock", "-shell=false", "job", "sleep", "3600")
	var held net.Conn
	agenttest.Retry(c, "the mesh and the lock", func() (err error) {
		if held, err = a.Dial(c.Context(), "tcp", "127.0.0.1:9191"); err != nil {
			return err
		}
		return errors.Join(echo(held), a.checkLock())
	})
	done, running := make(chan struct{}), new(sync.WaitGroup)
	a.stop = sync.OnceFunc(func() { close(done); running.Wait() })
	c.Cleanup(a.stop)
	a.restarting.Store(new(""))
	for what, request := range map[string]func() error{
		"write":                a.write,
		"DNS query":            func() error { return a.resolve("db.service.consul.") },
		"open mesh connection": func() error { return echo(held) },
		"new mesh connection":  a.callMesh,
	} {
		succeeded := new(atomic.Int64)
		a.succeeded[what] = succeeded
		running.Go(func() { a.repeat(what, request, succeeded, done) })
	}
	return a
}

// mayFail lists the requests that a restart interrupts, because it closes their connection.
var mayFail = map[string][]string{"write": {"c1 http", "serverrpc"}, "DNS query": {"c1 dns"}}

func (a *applications) repeat(what string, request func() error, succeeded *atomic.Int64, done <-chan struct{}) {
	for tick := time.Tick(20 * time.Millisecond); ; {
		select {
		case <-done:
			return
		case <-tick:
		}
		during := *a.restarting.Load()
		err := request()
		during += ", " + *a.restarting.Load()
		if err == nil {
			succeeded.Add(1)
		} else if !slices.ContainsFunc(mayFail[what], func(restart string) bool { return strings.Contains(during, restart) }) {
			a.c.Errorf("a %s failed at the restart of %s: %v", what, during, err)
		}
	}
}

// restart restarts an actor, and waits until each application has succeeded twice more.
func (a *applications) restart(m *machine, actor string) {
	a.c.Helper()
	a.restarting.Store(new(m.Name + " " + actor))
	_, err := m.consul("actors", "restart", actor)
	agenttest.Check(a.c, err)
	for _, what := range slices.Sorted(maps.Keys(a.succeeded)) {
		before := a.succeeded[what].Load()
		a.Await(fmt.Sprintf("serve a %s after the restart of %s on %s", what, actor, m.Name), func() bool { return a.succeeded[what].Load() > before+1 })
	}
}

func (a *applications) write() error {
	key := fmt.Sprint("written/", time.Now().UnixNano())
	_, err := a.Manager().KV().Put(&api.KVPair{Key: key}, nil)
	if err == nil {
		a.written = append(a.written, key)
	}
	return err
}

func (a *applications) checkNothingLost() {
	a.c.Helper()
	a.stop()
	keys, _, err := a.Manager().KV().Keys("written/", "", nil)
	agenttest.Check(a.c, errors.Join(err, a.checkLock()))
	if lost := slices.DeleteFunc(a.written, func(key string) bool { return slices.Contains(keys, key) }); len(lost) > 0 {
		a.c.Errorf("acknowledged writes were lost: %v", lost)
	}
	_, err = a.consul("reload") // it restarts the watches' queries
	agenttest.Check(a.c, err)
	a.c.consul("kv", "put", "watched", "end")
	a.awaitWatched(`"ZW5k"`)
	a.c.consul("event", "-name=deploy", "two")
	if n := strings.Count(a.awaitWatched(`"dHdv"`), firstEvent); n != 1 {
		a.c.Errorf("the handler has received the first event %d times", n)
	}
}

// firstEvent is the payload "one", as a handler receives it.
const firstEvent = `"b25l"`

// awaitWatched waits until the watches' handlers have received a text, and returns all of their input.
func (a *applications) awaitWatched(text string) (all string) {
	a.c.Helper()
	a.Await("pass "+text+" to a handler", func() bool {
		input, _ := os.ReadFile(a.watched) // it may not exist yet
		all = string(input)
		return strings.Contains(all, text)
	})
	return all
}

func (a *applications) checkLock() error {
	select {
	case <-a.lockEnded:
		return errors.New("consul lock has exited")
	default:
	}
	pair, _, err := a.Manager().KV().Get("job/.lock", nil)
	if err == nil && (pair == nil || pair.Session == "" || pair.LockIndex != 1) {
		return fmt.Errorf("the lock is %+v", pair)
	}
	return err
}

// background runs a command until the test ends, and returns a channel that is closed when it exits.
func (a *applications) background(args ...string) <-chan struct{} {
	cmd, exited := exec.CommandContext(a.c.Context(), "consul", args...), make(chan struct{})
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "CONSUL_HTTP_TOKEN=" + a.c.token}
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = a.c.Output(), a.c.Output(), agenttest.Patience
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	agenttest.Check(a.c, a.host.Start(cmd))
	go func() { _ = cmd.Wait(); close(exited) }()
	a.c.Cleanup(func() { <-exited })
	return exited
}

func (a *applications) serveEcho() {
	listener, err := a.host.Listen("127.0.0.1:9000")
	agenttest.Check(a.c, err)
	a.c.Cleanup(func() { listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go func(conn net.Conn) { _, _ = io.Copy(conn, conn); conn.Close() }(conn)
		}
	}()
}

func (a *applications) callMesh() error {
	conn, err := a.Dial(a.c.Context(), "tcp", "127.0.0.1:9191")
	if err != nil {
		return err
	}
	defer conn.Close()
	return echo(conn)
}

func echo(conn net.Conn) error {
	_ = conn.SetDeadline(time.Now().Add(agenttest.Patience)) // the write reports a closed connection
	_, errWrite := io.WriteString(conn, "hello\n")
	_, err := bufio.NewReader(conn).ReadString('\n')
	return errors.Join(errWrite, err)
}
