package health

import (
	"context"
	"fmt"
	"io"

	"github.com/actor-consul/consul/messages/wire"
)

// A probe tests the target of a check once. It returns soon after its context ends.
type probe func(context.Context) result

// probes has the constructor of the probe for each type of check that the agent probes.
// The types are defined in wire.CheckType.
var probes = map[string]func(*Config, *wire.CheckType) probe{
	"docker":     dockerExec,
	"grpc":       grpcHealth,
	"h2ping":     h2Ping,
	"http":       httpRequest,
	"os_service": osService,
	"script":     script,
	"tcp":        tcpConnect,
	"udp":        udpDatagram,
}

// probeType returns the type of probe to run. For a check with several targets, Consul does not always run the type that it reports:
// HTTP, TCP and UDP take precedence over gRPC, and an OS service over a script or an HTTP/2 ping.
func probeType(run *wire.CheckType) string {
	rest := *run
	if run.HTTP != "" || run.TCP != "" || run.UDP != "" {
		rest.GRPC = ""
	}
	kind := rest.Type()
	if run.OSService != "" && (kind == "script" || kind == "h2ping") {
		return "os_service"
	}
	return kind
}

// newProbe returns the probe of a check.
func newProbe(cfg *Config, run *wire.CheckType) probe {
	if construct := probes[probeType(run)]; construct != nil {
		return construct(cfg, run)
	}
	return func(context.Context) result {
		return result{wire.HealthCritical, "Check type is not valid"}
	}
}

func passing(format string, args ...any) result {
	return result{wire.HealthPassing, fmt.Sprintf(format, args...)}
}

func failing(format string, args ...any) result {
	return result{wire.HealthCritical, fmt.Sprintf(format, args...)}
}

// outputTail keeps the last bytes of an output, up to limit, and counts all bytes.
type outputTail struct {
	limit int
	kept  []byte
	total int64
}

var _ io.Writer = (*outputTail)(nil)

// Write implements io.Writer.
func (t *outputTail) Write(p []byte) (int, error) {
	n := len(p)
	t.total += int64(n)
	p = p[max(0, n-t.limit):]
	if over := len(t.kept) + len(p) - t.limit; over > 0 {
		t.kept = t.kept[:copy(t.kept, t.kept[over:])]
	}
	t.kept = append(t.kept, p...)
	return n, nil
}

// String returns the kept bytes. If they are not the whole output, it begins with a
// line that says so.
func (t *outputTail) String() string {
	if t.total > int64(len(t.kept)) {
		return fmt.Sprintf("Captured %d of %d bytes\n...\n%s", len(t.kept), t.total, t.kept)
	}
	return string(t.kept)
}
