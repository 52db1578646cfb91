package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestSecureUpgradeAndRollback is TestUpgradeAndRollback for a cluster that the previous release has created with -secure.
func TestSecureUpgradeAndRollback(t *testing.T) {
	if *previous == "" {
		t.Skip("needs the previous release: run `make upgrade`, or pass -previous PATH")
	}
	d := deploySecure(t, *previous)
	dc := d.datacenters[0]
	d.load = startLoad(d)
	d.check("previous release")
	early := d.joinToken(dc.client)

	old, upgraded := dc.Servers[0], dc.Servers[1]
	d.replaceServers(dc, dc.Servers[1:], current, "upgrade")
	for _, leader := range []*agenttest.Agent{old, upgraded} {
		lead(t, leader, dc.Servers...)
		d.joinAndRotate(leader, "mixed-under-"+leader.Name)
		run(d, d.join("ephemeral-under-"+leader.Name, current, d.joinToken(leader, "-ephemeral")), "leave")
	}

	d.replaceServers(dc, dc.Servers[:1], current, "upgrade")
	d.replaceClient(dc, current, "upgrade")
	d.replaceProxies(dc, current, "upgrade")
	d.join("early-token", current, early).Interrupt()
	ephemeral := d.joinToken(dc.client, "-ephemeral")
	first := d.join("ephemeral", current, ephemeral)
	first.Interrupt()
	first.Wait()
	second := d.join("ephemeral", current, ephemeral)

	d.replaceProxies(dc, *previous, "rollback")
	d.replaceClient(dc, *previous, "rollback")
	d.replaceServers(dc, dc.Servers, *previous, "rollback")
	d.joinAndRotate(old, "rolled-back")
	run(d, second, "kv", "put", "through/ephemeral")
	d.load.finish()
}

// deploySecure starts three servers, a client agent and a mesh in one secure datacenter.
func deploySecure(t *testing.T, binary string) *deployment {
	d := &deployment{T: t, upstreams: map[string]string{}}
	o := secureOptions("s1", binary, "-secure")
	o.DataDir = t.TempDir()
	agenttest.Check(t, os.CopyFS(o.DataDir, fstest.MapFS{"secure/management.token": {Data: []byte(token)}}))
	first := agenttest.StartServer(t, o)
	first.AwaitRegistered(1)
	c, forServers := &agenttest.Cluster{Servers: []*agenttest.Agent{first}}, d.joinToken(first, "-server")
	for _, name := range []string{"s2", "s3"} {
		c.Servers = append(c.Servers, d.join(name, binary, forServers, "-server"))
	}
	c.Clients = append(c.Clients, d.join("client", binary, d.joinToken(first)))
	dc := d.addDatacenter("dc1", c)
	d.startMesh(dc, dc, binary)
	return d
}

func secureOptions(name, binary string, args ...string) agenttest.Options {
	return agenttest.Options{Name: name, Binary: binary, Token: token, GRPC: true, Ports: agenttest.Ports{SerfWAN: -1}, Args: append(args,
		"-https-port=-1", "-hcl", `autopilot { server_stabilization_time = "1s" }`, "-hcl", fmt.Sprintf("acl { tokens { default = %q } }", token))}
}

// joinToken creates a join token with an agent's own binary, and returns its file.
func (d *deployment) joinToken(via *agenttest.Agent, flags ...string) (file string) {
	d.Helper()
	file = filepath.Join(d.TempDir(), "join.token")
	agenttest.Check(d, os.WriteFile(file, []byte(run(d, via, append([]string{"join-token", "create"}, flags...)...)), 0o600))
	return file
}

func (d *deployment) join(name, binary, tokenFile string, args ...string) *agenttest.Agent {
	d.Helper()
	a := agenttest.Start(d, secureOptions(name, binary, append(args, "-join-token-file", tokenFile)...))
	awaitSynced(a)
	return a
}

// joinAndRotate adds a client agent of each release, rotates both keys, and lets the two agents leave.
func (d *deployment) joinAndRotate(via *agenttest.Agent, stage string) {
	d.Helper()
	file := d.joinToken(via)
	joined := []*agenttest.Agent{d.join(stage+"-previous", *previous, file), d.join(stage+"-current", current, file)}
	before := readCredentials(d, via)
	run(d, via, "credentials", "rotate-ca")
	run(d, via, "credentials", "rotate-gossip-key")
	for _, a := range slices.Concat(d.datacenters[0].Agents(), joined) {
		d.await(stage+": only new keys at "+a.Name, func() error { return readCredentials(d, a).replace(before) })
	}
	d.check(stage)
	for _, a := range joined {
		run(d, a, "leave")
	}
}
