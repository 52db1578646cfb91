package upgrade

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

const token = "7b0c3f7e-52a4-4c36-9d0b-6f1c1d7e2a10"

// settings is the configuration of every agent.
const settings = `
primary_datacenter = "dc1"
retry_interval = "1s"
retry_interval_wan = "1s"
connect { enabled = true }
ports { grpc_tls = -1 }
autopilot { server_stabilization_time = "1s" }
acl {
  enabled = true
  default_policy = "deny"
  enable_token_replication = true
  tokens {
    initial_management = "` + token + `"
    default = "` + token + `"
    agent = "` + token + `"
    replication = "` + token + `"
  }
}`

// The callers of the service db, which runs in dc2. They run in dc1.
const (
	allowed = "web"      // an intention always allows it
	denied  = "intruder" // the default policy always denies it
	toggled = "guest"    // each check allows it, and then denies it
)

// deployment is two federated datacenters with ACLs and a service mesh.
type deployment struct {
	*testing.T
	datacenters []*datacenter     // the primary one first
	upstreams   map[string]string // the address at which each caller reaches db
	load        *load
	checks      int
}

type datacenter struct {
	name    string
	servers []*agenttest.Agent
	client  *agenttest.Agent
	proxies []*proxy
}

func (dc *datacenter) agents() []*agenttest.Agent {
	return append([]*agenttest.Agent{dc.client}, dc.servers...)
}

func deploy(t *testing.T, binary string) *deployment {
	d := &deployment{T: t, upstreams: map[string]string{}}
	dc1 := d.startDatacenter("dc1", binary)
	dc2 := d.startDatacenter("dc2", binary, "-retry-join-wan", dc1.servers[0].WANAddr)

	d.startSidecar(dc2, binary, &api.AgentServiceRegistration{Name: "db", Port: d.startDatabase()})
	for _, caller := range []string{allowed, denied, toggled} {
		port := d.freePort()
		d.upstreams[caller] = net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
		d.startSidecar(dc1, binary, &api.AgentServiceRegistration{Name: caller}, api.Upstream{DestinationName: "db", Datacenter: "dc2", LocalBindPort: port})
	}
	return d
}

// startDatacenter starts three servers and a client agent, and registers the service shop, which the DNS load resolves.
func (d *deployment) startDatacenter(name, binary string, serverArgs ...string) *datacenter {
	dc, args := &datacenter{name: name}, []string{"-datacenter", name, "-hcl", settings}
	for i := range 3 {
		own := append([]string{"-server", "-bootstrap-expect", "3"}, serverArgs...)
		server := agenttest.Start(d, agenttest.Options{Name: fmt.Sprint(name, "-server", i), Binary: binary, Args: append(own, args...)})
		dc.servers, args = append(dc.servers, server), append(args, "-retry-join", server.LANAddr)
	}
	args = append(args, "-grpc-port", strconv.Itoa(d.freePort()))
	dc.client = agenttest.Start(d, agenttest.Options{Name: name + "-client", Binary: binary, Args: args})
	d.await("register shop in "+name, func() error {
		_, err := dc.client.Client().Catalog().Register(&api.CatalogRegistration{Node: "external", Address: shopAddress, Service: &api.AgentService{Service: "shop"}}, nil)
		return err
	})
	d.awaitRecovery(dc, dc.servers[0])
	d.datacenters = append(d.datacenters, dc)
	return dc
}

// awaitRecovery waits until a server has caught up with the leader, and the datacenter tolerates the failure of any server.
func (d *deployment) awaitRecovery(dc *datacenter, server *agenttest.Agent) {
	d.Helper()
	// The value is written once, because a follower learns of a commit only with the leader's next message.
	key := &api.KVPair{Key: "restarted", Value: []byte(time.Now().String())}
	d.await(dc.name+" accepts a write", func() error {
		_, err := dc.client.Client().KV().Put(key, nil)
		return err
	})
	d.await(server.Name+" catches up", func() error {
		seen, _, err := server.Client().KV().Get(key.Key, &api.QueryOptions{AllowStale: true})
		if err == nil && (seen == nil || string(seen.Value) != string(key.Value)) {
			err = errors.New("the server lags behind the leader")
		}
		return err
	})
	d.await(dc.name+" tolerates a failure", func() error {
		state, err := server.Client().Operator().AutopilotState(nil)
		if err == nil && (!state.Healthy || state.FailureTolerance != 1) {
			err = fmt.Errorf("healthy: %t, failure tolerance: %d", state.Healthy, state.FailureTolerance)
		}
		return err
	})
}

func (dc *datacenter) ledByOtherThan(address string) error {
	leader, err := dc.client.Client().Status().Leader()
	if err == nil && (leader == "" || leader == address) {
		err = fmt.Errorf("the leader is %q", leader)
	}
	return err
}

// await retries f until it succeeds, and fails the test with its last error after agenttest.Patience.
func (d *deployment) await(what string, f func() error) {
	d.Helper()
	poll, deadline := time.Tick(50*time.Millisecond), time.After(agenttest.Patience)
	for err := f(); err != nil; err = f() {
		select {
		case <-poll:
		case <-deadline:
			d.Fatalf("%s: %v", what, err)
		}
	}
}

// run runs a command of the agent's own binary, which must succeed.
func (d *deployment) run(a *agenttest.Agent, args ...string) {
	d.Helper()
	if stdout, stderr, status := a.Consul(args...); status != 0 {
		d.Fatalf("consul %v exited with %d:\n%s%s", args, status, stdout, stderr)
	}
}

func (d *deployment) freePort() int { return agenttest.Reserve(d, "127.0.0.1").HTTP }

// greeting is what db sends to each connection.
const greeting = "db"

func (d *deployment) startDatabase() (port int) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		d.Fatal(err)
	}
	d.Cleanup(func() { l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			_, _ = io.WriteString(conn, greeting)
			conn.Close()
		}
	}()
	return l.Addr().(*net.TCPAddr).Port
}

// callDatabase connects to db as a caller, through both sidecars.
func (d *deployment) callDatabase(caller string) error {
	conn, err := net.Dial("tcp", d.upstreams[caller])
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(agenttest.Patience))
	_, err = io.ReadFull(conn, make([]byte, len(greeting)))
	return err
}

// proxy is the process of a built-in sidecar proxy.
type proxy struct {
	t       *testing.T
	args    []string
	log     *os.File
	process *exec.Cmd
}

func (d *deployment) startSidecar(dc *datacenter, binary string, service *api.AgentServiceRegistration, upstreams ...api.Upstream) {
	service.Connect = &api.AgentServiceConnect{SidecarService: &api.AgentServiceRegistration{
		Port: d.freePort(), Proxy: &api.AgentServiceConnectProxyConfig{Upstreams: upstreams},
		// The default TCP check would keep db out of service for up to ten seconds after each restart.
		Check: &api.AgentServiceCheck{TTL: "1h", Status: api.HealthPassing},
	}}
	d.await("register "+service.Name, func() error {
		return dc.client.Client().Agent().ServiceRegisterOpts(service, api.ServiceRegisterOpts{Token: token})
	})
	log, err := os.Create(filepath.Join(d.TempDir(), "proxy.log"))
	if err != nil {
		d.Fatal(err)
	}
	p := &proxy{t: d.T, log: log, args: []string{"connect", "proxy", "-sidecar-for", service.Name, "-http-addr", dc.client.HTTPAddr, "-token", token}}
	p.start(binary)
	dc.proxies = append(dc.proxies, p)
	d.Cleanup(func() {
		p.stop()
		log.Close()
		if output, _ := os.ReadFile(log.Name()); d.Failed() {
			d.Logf("output of the proxy of %s:\n%s", service.Name, output)
		}
	})
}

func (p *proxy) start(binary string) {
	process := exec.Command(binary, p.args...)
	process.Stdout, process.Stderr = p.log, p.log
	if err := process.Start(); err != nil {
		p.t.Fatal(err)
	}
	p.process = process
}

func (p *proxy) stop() {
	if p.process.Process.Signal(syscall.SIGTERM) != nil {
		_ = p.process.Process.Kill()
	}
	_ = p.process.Wait()
}
