package agent

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/go-metrics"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/agent/logs"
	"github.com/actor-consul/consul/actors/lib/actorkit/logformat"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/supervisor"
)

// InProcess is an agent that shares its process with another program. Package embedded is its public API.
type InProcess struct {
	*supervisor.Agent
	Config *config.Runtime

	released chan struct{}
}

// processKeys lists the prefixes of the configuration keys that only Run implements.
var processKeys = []string{
	"secure", "join_token", "auto_config.enabled", "telemetry.", "audit.", "log_file", "log_rotate_", "log_json", "enable_syslog",
}

// StartInProcess starts an agent without changing anything that belongs to the whole process.
func StartInProcess(ctx context.Context, flags *config.FlagValues, logger *zap.Logger) (*InProcess, error) {
	in := &loaded{args: config.Args{Flags: flags, Host: config.ThisHost()}}
	if err := in.configure(); err != nil {
		return nil, err
	}
	level, err := logformat.ParseLevel(in.rt.LogLevel)
	if err := errors.Join(err, rejectProcessKeys(in.rt), CheckIntroductions(in.rt)); err != nil {
		return nil, err
	}
	out, log := &forwarder{to: logger}, new(agentLog)
	log.Logger, log.control = logs.NewLogger(logs.Options{Level: level, Syslog: out})
	for _, w := range in.warnings {
		log.Named("agent").Warn("configuration: " + w.String())
	}
	if in.files, err = openFiles(in.rt); err != nil {
		return nil, err
	}
	p := &InProcess{Config: in.rt, released: make(chan struct{})}
	release := func() {
		in.files.close()
		out.closed.Store(true)
		close(p.released)
	}
	sup, err := in.supervisorConfig(log)
	if err == nil {
		sup.HTTP.Metrics, sup.HostMetrics, sup.HealthMetrics = noMetrics{}, false, false
		p.Agent, err = supervisor.Start(ctx, sup)
	}
	if err != nil {
		release()
		return nil, err
	}
	go func() {
		<-p.Done()
		release()
	}()
	return p, nil
}

// Wait waits until the agent has stopped and released its files, and returns Err.
func (p *InProcess) Wait() error {
	<-p.released
	p.AwaitGoroutines()
	return p.Err()
}

func rejectProcessKeys(rt *config.Runtime) error {
	for _, prefix := range processKeys {
		for _, key := range config.Keys() {
			if strings.HasPrefix(key.Path, prefix) && rt.SetByUser(key.Path) && rt.Value(key.Path) != false {
				return fmt.Errorf("%s (%s) needs an agent in its own process; remove it, or run `consul agent`", key.Path, rt.Origin(key.Path))
			}
		}
	}
	return nil
}

// forwarder writes the log to the embedding program's logger.
type forwarder struct {
	to     *zap.Logger
	closed atomic.Bool // a library's timer can log after the stop, and a test's logger panics once the test is over
}

// WriteEntry implements logs.EntryWriter.
func (f *forwarder) WriteEntry(e *messages.LogEntry) error {
	if !f.closed.Load() {
		logformat.Forward(f.to, e)
	}
	return nil
}

// noMetrics is the supervisor.Metrics of an embedded agent. The libraries report to one registry for the whole process.
type noMetrics struct{}

// DisplayMetrics implements supervisor.Metrics.
func (noMetrics) DisplayMetrics(http.ResponseWriter, *http.Request) (any, error) {
	return nil, errors.New("an embedded agent collects no metrics; run `consul agent` to get them")
}

// Stream implements supervisor.Metrics.
func (noMetrics) Stream(context.Context, metrics.Encoder) {}

// Prometheus implements supervisor.Metrics.
func (noMetrics) Prometheus() metric.Exporter { return nil }
