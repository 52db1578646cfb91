package logs

import (
	"context"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/logformat"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages"
)

// In each filterPeriod, a stream's filter may run for as long as one request's filter. endpoint.ErrFilterTime repeats the value.
const (
	filterTime   = 5 * time.Second
	filterPeriod = time.Minute
)

// ParseFilter compiles an expression over the fields of log entries. The filter fails once ctx is cancelled or it has used up its time.
func ParseFilter(ctx context.Context, expression string) (messages.LogFilter, error) {
	var budget filterBudget
	filter, err := endpoint.CompileFieldFilter(func() error { return budget.check(ctx) }, expression)
	if err != nil {
		return nil, err
	}
	values := map[string]string{}
	return func(e messages.LogEntry) (bool, error) {
		budget.start()
		defer budget.stop()
		clear(values)
		for _, f := range logformat.AppendStructured(nil, &e) {
			values[f.Key] = logformat.StringOf(&f)
		}
		return filter.Match(values), filter.Err()
	}, nil
}

// filterBudget measures the time that a filter runs, without the time in which its stream waits.
type filterBudget struct {
	renewed, started time.Time
	spent            time.Duration
}

func (b *filterBudget) start() {
	b.started = time.Now()
	if b.started.Sub(b.renewed) >= filterPeriod {
		b.renewed, b.spent = b.started, 0
	}
}

func (b *filterBudget) stop() { b.spent += time.Since(b.started) }

func (b *filterBudget) check(ctx context.Context) error {
	if b.spent+time.Since(b.started) >= filterTime {
		return endpoint.ErrFilterTime
	}
	return ctx.Err()
}
