package embedded_test

import (
	"context"
	"net"
	"testing"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/cmd/consul/embedded"
)

// TestPublicAPI uses each public name with its type. If it must change to compile, so must users' programs.
func TestPublicAPI(t *testing.T) {
	api := struct {
		start       func(context.Context, embedded.Options) (*embedded.Agent, error)
		leave, stop func(*embedded.Agent) error
	}{embedded.Start, (*embedded.Agent).Leave, (*embedded.Agent).Stop}

	a, err := api.start(t.Context(), embedded.Options{Args: []string{"-node", "alder"}, Logger: zap.NewNop()})
	must(t, err)
	if a.Name != "alder" || a.HTTPSAddr != "" {
		t.Errorf("got %+v, want the name alder and no HTTPS", a)
	}
	for _, address := range []string{a.HTTPAddr, a.DNSAddr, a.GRPCAddr, a.LANAddr, a.WANAddr} {
		conn, err := net.Dial("tcp", address)
		must(t, err)
		must(t, conn.Close())
	}
	must(t, api.leave(a))
	must(t, api.stop(a))
}
