package upgrade

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
)

const token = "7b0c3f7e-52a4-4c36-9d0b-6f1c1d7e2a10"

// settings is the configuration of every agent.
const settings = `
primary_datacenter = "dc1"
retry_interval_wan = "1s"
connect { enabled = true }
autopilot { server_stabilization_time = "1s" }
acl { enable_token_replication = true }`

// The callers of the service db, which runs in dc2. They run in dc1.
const (
	allowed = "web"      // an intention always allows it
	denied  = "intruder" // the default policy always denies it
	toggled = "guest"    // each check allows it, and then denies it
)

// deployment is a secure datacenter, or two federated ones, with ACLs and a service mesh.
type deployment struct {
	*testing.T
	datacenters []*datacenter     // the primary one first
	upstreams   map[string]string // the address at which each caller reaches db
	load        *load
	checks      int
}

type datacenter struct {
	*agenttest.Cluster
	name    string
	client  *agenttest.Agent
	proxies map[string]*exec.Cmd // by service
}

// federate starts two datacenters without proxies.
func federate(t *testing.T, binary string) (d *deployment, dc1, dc2 *datacenter) {
	d = &deployment{T: t, upstreams: map[string]string{}}
	dc1 = d.startDatacenter("dc1", binary)
	dc2 = d.startDatacenter("dc2", binary, "-retry-join-wan", dc1.Servers[0].WANAddr)
	return d, dc1, dc2
}

func (d *deployment) hasMesh() bool { return len(d.upstreams) > 0 }

// startMesh starts db in one datacenter, and its callers in the same or a different one.
func (d *deployment) startMesh(from, to *datacenter, binary string) {
	d.startSidecar(to, binary, "db", meshtest.Serve(d.T, serveDatabase))
	for _, caller := range []string{allowed, denied, toggled} {
		port := agenttest.FreePort(d)
		d.upstreams[caller] = meshtest.At(port)
		d.startSidecar(from, binary, caller, 0, api.Upstream{DestinationName: "db", Datacenter: to.name, LocalBindPort: port})
	}
}

// startDatacenter starts three servers and a client agent.
func (d *deployment) startDatacenter(name, binary string, serverArgs ...string) *datacenter {
	c := agenttest.StartCluster(d, agenttest.Spec{Servers: 3, Clients: 1, ServerArgs: serverArgs, Options: agenttest.Options{
		Name: name + "-", Binary: binary, Token: token, GRPC: true,
		Args: append(agenttest.ACLs(token, "default", "agent", "replication"), "-datacenter", name, "-hcl", settings),
	}})
	return d.addDatacenter(name, c)
}

// addDatacenter waits until a cluster works, and registers the service shop, which the DNS load resolves.
func (d *deployment) addDatacenter(name string, c *agenttest.Cluster) *datacenter {
	dc := &datacenter{Cluster: c, name: name, client: c.Clients[0], proxies: map[string]*exec.Cmd{}}
	d.await("register shop in "+name, func() error {
		_, err := dc.client.Client().Catalog().Register(&api.CatalogRegistration{Node: "external", Address: shopAddress, Service: &api.AgentService{Service: "shop"}}, nil)
		return err
	})
	d.awaitRecovery(dc, dc.Servers[0])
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
	server.AwaitHealthy(3)
}

func (dc *datacenter) ledByOtherThan(address string) error {
	leader, err := dc.client.Client().Status().Leader()
	if err == nil && (leader == "" || leader == address) {
		err = fmt.Errorf("the leader is %q", leader)
	}
	return err
}

func (d *deployment) await(what string, f func() error) { d.Helper(); agenttest.Retry(d, what, f) }

// greeting is what db sends to each connection.
const greeting = "db"

func serveDatabase(l net.Listener) {
	for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
		_, _ = io.WriteString(conn, greeting)
		conn.Close()
	}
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

func (d *deployment) startSidecar(dc *datacenter, binary, service string, port int, upstreams ...api.Upstream) {
	meshtest.Proxies{Agent: dc.client}.RegisterWithSidecar(d, service, port, upstreams...)
	d.startProxy(dc, binary, service)
}

func (d *deployment) startProxy(dc *datacenter, binary, service string) {
	dc.proxies[service] = meshtest.Proxies{Agent: dc.client, Binary: binary}.Run(d, "proxy", "-sidecar-for", service, "-token", token)
}
