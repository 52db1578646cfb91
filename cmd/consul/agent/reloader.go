package agent

import (
	"slices"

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
}

// reload returns the new settings for the actors, and a report about the changed keys. The
// supervisor calls it on a goroutine of its own, one call at a time. Each report has all
// keys that need a restart or have no effect, also those that changed in an earlier reload.
func (r *reloader) reload() (*messages.Reconfigure, messages.ReloadReport, error) {
	r.log.reopen() // first, since logrotate needs it also if the configuration has a mistake
	r.args.Given = r.given.settings()
	rt, warnings, err := config.Load(r.args)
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
