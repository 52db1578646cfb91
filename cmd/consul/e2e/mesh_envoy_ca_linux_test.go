package e2e

import (
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
)

// TestEnvoyReloadsCA replaces the CA file while Envoy starts and while it runs. Its xDS server closes each connection after the handshake.
func TestEnvoyReloadsCA(t *testing.T) {
	if *agenttest.Envoy == "" {
		t.Skip("needs Envoy: make envoy")
	}
	t.Parallel()
	current, other := catest.New(t, "current"), catest.New(t, "other")
	server := current.Server()
	pair, err := tls.LoadX509KeyPair(server.Cert, server.Key)
	agenttest.Check(t, err)
	config := &tls.Config{Certificates: []tls.Certificate{pair}}
	var trusted, rejected atomic.Int64
	port := meshtest.Serve(t, func(ln net.Listener) {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			failure := tls.Server(conn, config).Handshake()
			if failure == nil {
				trusted.Add(1)
			} else {
				rejected.Add(1)
			}
			conn.Close()
		}
	})
	p, file := meshtest.Proxies{Agent: agenttest.StartServer(t, agenttest.Options{Name: "s1", GRPC: true})}, filepath.Join(t.TempDir(), "ca.pem")
	replace := func(text []byte) {
		agenttest.Check(t, os.WriteFile(file+".new", text, 0o600))
		agenttest.Check(t, os.Rename(file+".new", file))
	}
	await := func(what string, handshakes *atomic.Int64) {
		before := handshakes.Load()
		p.Agent.Await("see Envoy "+what, func() bool { return handshakes.Load() > before })
	}
	replace(catest.New(t, "first").PEM)
	p.RegisterWithSidecar(t, "web", agenttest.FreePort(t))
	p.Start(t, meshtest.Envoy, "-sidecar-for", "web", "-grpc-addr", "https://"+meshtest.At(port), "-grpc-ca-file", file)
	p.Agent.Await("see the command probe the port", func() bool { return rejected.Load() > 0 })
	replace(other.PEM)
	await("reject an unknown CA", &rejected)
	replace(nil)
	for range 2 { // the first attempt may have started before the reload
		await("ignore an empty file", &rejected)
	}
	if trusted.Load() > 0 {
		t.Fatal("Envoy has trusted an unknown CA")
	}
	replace(current.PEM)
	await("trust the new CA", &trusted)
	replace(other.PEM)
	await("reject a removed CA", &rejected)
}

// TestEnvoyReadsCAAnywhere puts the CA file where some or all versions of Envoy cannot read it.
func TestEnvoyReadsCAAnywhere(t *testing.T) {
	if *agenttest.Envoy == "" {
		t.Skip("needs Envoy: make envoy")
	}
	t.Parallel()
	ca := catest.New(t, "current")
	server := ca.Server()
	pair, err := tls.LoadX509KeyPair(server.Cert, server.Key)
	agenttest.Check(t, err)
	shm, err := os.MkdirTemp("/dev/shm", "ca") //nolint:usetesting // The file system is what is tested.
	agenttest.Check(t, err)
	defer os.RemoveAll(shm)
	agenttest.Check(t, os.WriteFile(shm+"/ca.pem", ca.PEM, 0o600))
	unlinked, err := os.Open(ca.File)
	agenttest.Check(t, err)
	defer unlinked.Close()
	agenttest.Check(t, os.Remove(ca.File))
	p := meshtest.Proxies{Agent: agenttest.StartServer(t, agenttest.Options{Name: "s1", GRPC: true})}
	for service, file := range map[string]string{"shm": shm + "/ca.pem", "proc": fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), unlinked.Fd())} {
		var streams atomic.Int64
		port := meshtest.Serve(t, func(ln net.Listener) {
			for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
				n, _ := tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{pair}}).Read(make([]byte, 1))
				streams.Add(int64(n)) // the command's probe sends no data
				conn.Close()
			}
		})
		p.RegisterWithSidecar(t, service, agenttest.FreePort(t))
		p.Start(t, meshtest.Envoy, "-sidecar-for", service, "-grpc-addr", "https://"+meshtest.At(port), "-grpc-ca-file", file)
		p.Agent.Await("see Envoy connect with "+file, func() bool { return streams.Load() > 0 })
	}
}
