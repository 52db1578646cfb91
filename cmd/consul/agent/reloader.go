package agent

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/messages"
)

// reloader reads the configuration again and compares it with the earlier ones.
type reloader struct {
	nodeID  string
	args    config.Args
	started *config.Runtime // read at the start
	latest  *config.Runtime // read by the last reload, or at the start

	warnings []config.Warning // of the latest configuration
	log      *agentLog
	given    *given // from the servers (auto_config); may be nil
	seeds    *seeds // may be nil

	reading atomic.Int32 // unfinished reads, including abandoned ones
}

// maxReads limits the abandoned reads, because each blocks a thread.
const maxReads = 100

var (
	errSuperseded = errors.New("reading the configuration files took too long, so a later reload replaces this one; check their disk")
	errReadsHang  = errors.New("too many earlier reloads are still reading the configuration files; repair their disk, or restart the agent")
)

// load reads the configuration files. A read cannot be interrupted, so its result is discarded if ctx is canceled first.
func (r *reloader) load(ctx context.Context) (*config.Runtime, []config.Warning, error) {
	if r.reading.Load() >= maxReads {
		return nil, nil, errReadsHang
	}
	var (
		rt       *config.Runtime
		warnings []config.Warning
		err      error
	)
	args, done := r.args, make(chan struct{})
	args.Flags = args.Flags.Clone() // Load records each service file's last valid content there
	r.reading.Add(1)
	go func() {
		defer close(done)
		defer r.reading.Add(-1)
		rt, warnings, err = config.Load(args)
	}()
	select {
	case <-done:
		r.args = args
		return rt, warnings, err
	case <-ctx.Done():
		return nil, nil, errSuperseded
	}
}

// reload returns the new settings for the actors, and a report about the changed keys. The
// supervisor calls it on a goroutine of its own, one call at a time. Each report has all
// keys that need a restart or have no effect, also those that changed in an earlier reload.
func (r *reloader) reload(ctx context.Context) (*messages.Reconfigure, messages.ReloadReport, error) {
	r.log.reopen() // first, since logrotate needs it also if the configuration has a mistake
	r.args.Given = r.given.settings()
	rt, warnings, err := r.load(ctx)
	for _, w := range warnings {
		known := func(older config.Warning) bool { return older.Source == w.Source && older.Text == w.Text } // the line may have moved
		if !slices.ContainsFunc(r.warnings, known) && !w.LeftOut {                                           // the report names what is left out
			r.log.Named("agent").Warn("configuration: " + w.String())
		}
	}
	if err != nil {
		return nil, messages.ReloadReport{}, err
	}
	settings, err := reloadable(config.InForce(r.started, rt), r.nodeID)
	if err != nil {
		return nil, messages.ReloadReport{}, err
	}
	changes, unchanged := config.Diff(r.latest, rt)
	report := messages.ReloadReport{
		Applied:   keys(changes, config.Applied),
		Unchanged: unchanged + len(changes),
	}
	sinceStart, _ := config.Diff(r.started, rt)
	report.NeedsRestart = keys(sinceStart, config.NeedsRestart)
	report.NoEffect = keys(sinceStart, config.NoEffect)
	report.Unchanged -= len(report.Applied) + len(report.NeedsRestart) + len(report.NoEffect)
	for _, w := range warnings {
		if w.LeftOut {
			report.LeftOut = append(report.LeftOut, w.String())
		}
	}
	if r.seeds != nil {
		r.seeds.use(rt)
	}
	r.latest, r.warnings = rt, warnings
	return &settings, report, nil
}

func keys(changes []config.Change, effect config.Effect) (names []string) {
	for _, c := range changes {
		if c.Effect == effect {
			names = append(names, c.Key)
		}
	}
	return names
}
