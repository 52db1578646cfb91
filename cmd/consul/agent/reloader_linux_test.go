package agent

import (
	"context"
	"errors"
	"flag"
	"os"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

// A FIFO stands in for a file on a hung disk.
func TestAbandonedReloadHasNoEffect(t *testing.T) {
	t.Chdir(t.TempDir())
	set := flag.NewFlagSet("agent", flag.ContinueOnError)
	args := config.Args{Flags: config.Flags(set), Host: config.ThisHost()}
	must(t, set.Parse([]string{"-dev", "-config-file=agent.hcl"}))
	must(t, os.WriteFile("agent.hcl", nil, 0o600))
	rt, _, err := config.Load(args)
	must(t, err)
	r := &reloader{args: args, started: rt, latest: rt, log: &agentLog{Logger: zap.NewNop()}}

	must(t, errors.Join(os.Remove("agent.hcl"), syscall.Mkfifo("agent.hcl", 0o600)))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := r.reload(ctx); !errors.Is(err, errSuperseded) {
		t.Fatalf("the hung reload returned %v", err)
	}
	hung, err := os.OpenFile("agent.hcl", os.O_WRONLY, 0)
	must(t, err)
	must(t, errors.Join(os.Remove("agent.hcl"), os.WriteFile("agent.hcl", []byte(`service { name = "new" }`), 0o600)))
	_, _, err = r.reload(t.Context())
	must(t, err)

	_, err = hung.WriteString(`service { name = "stale" }`)
	must(t, errors.Join(err, hung.Close()))
	if !realtime.Poll(time.Millisecond, time.Minute, func() bool { return r.reading.Load() == 0 }) {
		t.Fatal("the abandoned read has not finished")
	}
	if _, report, err := r.reload(t.Context()); err != nil || len(report.Applied) > 0 {
		t.Errorf("a reload without a change applied %q: %v", report.Applied, err)
	}

	r.reading.Store(maxReads)
	if _, _, err := r.reload(t.Context()); !errors.Is(err, errReadsHang) {
		t.Errorf("with too many hung reads, a reload returned %v", err)
	}
}
