package routing

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// Each instance has its own loopback address, so all use the same ports. One application listens on all addresses of the test's
// network namespace, and responds with the address at which it was called.

// appPorts are a service's named ports.
type appPorts struct{ main, other int }

var httpPorts, tcpPorts = appPorts{7000, 7001}, appPorts{7002, 7003}

const (
	addressHeader = "x-address"
	grpcType      = "application/grpc"
)

func (c *testCase) ports() appPorts {
	if c.is(protocol, "tcp") {
		return tcpPorts
	}
	return httpPorts
}

// port returns the port that the case's requests must reach.
func (c *testCase) port() int {
	if c.otherPort {
		return c.ports().other
	}
	return c.ports().main
}

func startApplication(t *testing.T) {
	for port, serve := range map[int]func(net.Listener){
		httpPorts.main: serveHTTP, httpPorts.other: serveHTTP, tcpPorts.main: serveTCP, tcpPorts.other: serveTCP,
	} {
		ln, err := net.Listen("tcp4", fmt.Sprint(":", port))
		agenttest.Check(t, err)
		t.Cleanup(func() { ln.Close() })
		go serve(ln)
	}
}

func serveHTTP(ln net.Listener) {
	server := http.Server{Protocols: new(http.Protocols), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(addressHeader, fmt.Sprint(r.Context().Value(http.LocalAddrContextKey)))
		if r.Header.Get("Content-Type") == grpcType {
			w.Header().Set("Content-Type", grpcType)
			w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
		}
		message, _ := io.ReadAll(r.Body)
		_, _ = w.Write(message)
	})}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	_ = server.Serve(ln)
}

// serveTCP responds to each line.
func serveTCP(ln net.Listener) {
	for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
		go func() {
			defer conn.Close()
			for lines := bufio.NewScanner(conn); lines.Scan(); {
				fmt.Fprintln(conn, conn.LocalAddr())
			}
		}()
	}
}
