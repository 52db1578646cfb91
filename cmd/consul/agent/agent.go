// Package agent runs the process of an agent: it reads the configuration, opens the data
// directory, starts the supervisor, and handles signals until the process ends.
package agent

import (
	"context"
	"fmt"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/util/threads"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/supervisor"
)

// Run runs an agent until it ends. It prints what the "Run the Agent" page shows: warnings,
// the steps of the start, the banner, and then the log.
func Run(flags *config.FlagValues, ui *cli.Console) error {
	signals := catchSignals() // first of all, so that Ctrl-C works during the start, too
	report := serveWindows(signals)
	err := signals.abandonBlockedStart(func() error { return run(flags, ui, signals) })
	report(err)
	return err
}

func run(flags *config.FlagValues, ui *cli.Console, signals *signals) (err error) {
	manager := findServiceManager()

	in, err := load(flags, ui, signals, manager)
	if err != nil {
		return err
	}
	rt, files := in.rt, in.files
	defer files.close()

	log, err := openLog(rt, ui, in.warnings)
	if err != nil {
		return err
	}
	defer func() { log.close(err) }()

	ui.Output("==> Starting Consul agent...")
	rememberAddress(log.Named("agent"), rt)
	sup, err := in.supervisorConfig(log)
	if err != nil {
		return err
	}
	sup.Memory = limitMemory(log.Named("agent"), memlimit.FromCgroup)
	if sup.HTTP.Metrics, err = newMetrics(rt, log.Named("agent")); err != nil {
		return err
	}
	sup.Trace = progress(ui, manager)
	defer func() { files.keepLockedAfter(err) }()
	agent, err := start(signals, sup)
	if err != nil {
		return fmt.Errorf("Error starting agent: %w", suggestSecondAgent(err, rt))
	}
	in.announce(ui, agent.Encrypted())
	log.stream()
	log.Named("agent").Info(stopActions(rt), zap.String("node_id", files.nodeID),
		zap.String("version", sup.Version.Own), zap.String("revision", sup.Version.Revision))
	logAddress(log.Named("agent"), rt.AddressChoice())
	logRestrictedRPC(log.Named("agent"), rt)
	manager.ready()
	time.AfterFunc(settleTime, releaseProgram)
	go threads.Tune(context.Background(), processCPUTime)
	go in.given.follow(agent)
	go manager.signsOfLife(agent, log.Named("agent"))
	return handleSignals(agent, signals, signalOptions{
		leaveOnInterrupt: !rt.SkipLeaveOnInterrupt,
		leaveOnTerminate: rt.LeaveOnTerminate,
		manager:          manager,
		log:              log.Named("agent"),
	})
}

// supervisorConfig returns the supervisor's configuration, without the settings that concern the whole process.
func (in *loaded) supervisorConfig(log *agentLog) (sup supervisor.Config, err error) {
	rt, nodeID := in.rt, in.files.nodeID
	sup = settings(rt, nodeID)
	sup.HTTP.UI.Secret = in.files.uiSecret(rt, log.Named("agent"))
	sup.Logger, sup.LogControl = log.Logger, log.control
	if log.audit != nil {
		sup.Audit = log.audit
	}
	sup.Given, sup.Secure = in.given.forSupervisor(log.Named("agent")), in.secure
	r := &reloader{nodeID: nodeID, args: in.args, started: rt, latest: rt, warnings: in.warnings, log: log, given: in.given, seeds: in.seeds}
	sup.ReloadContext = r.reload
	if rt.AutoReloadConfig {
		sup.WatchFiles = in.args.Flags.Files
	}
	sup.Settings, err = reloadable(rt, nodeID)
	return sup, err
}

// announce prints the lines between the start and the log.
func (in *loaded) announce(ui cli.UI, encrypted bool) {
	ui.Output("==> Starting Consul agent RPC...")
	ui.Output("==> Consul agent running!")
	ui.Output(banner(in.rt, encrypted))
	if in.secure != nil && in.secure.ManagementToken != "" && in.secure.Credentials.Founding == nil {
		ui.Output(nextSteps(in.rt))
	}
	ui.Output("==> Log data will now stream in as it occurs:\n")
}

// progress tells the user and the service manager what takes long during the start.
func progress(ui cli.UI, manager serviceManager) func(supervisor.Event) {
	return func(e supervisor.Event) {
		if e.Kind == supervisor.Advanced {
			ui.Output(fmt.Sprintf("==> Still starting: %s is %s", e.Actor, e.Doing))
			go manager.stillStarting() // the root must not wait for systemd
		}
	}
}

// loaded is the configuration, and what belongs to it.
type loaded struct {
	args     config.Args
	rt       *config.Runtime
	warnings []config.Warning
	given    *given             // from the servers (auto_config); nil: nothing
	secure   *supervisor.Secure // nil: the agent is not secure
	seeds    *seeds             // nil unless the agent is secure
	files    *files
}

// load reads the configuration, prints its warnings, and opens the data directory. With auto_config or a join token, it waits until
// the servers have given the agent the rest.
func load(flags *config.FlagValues, ui *cli.Console, signals *signals, manager serviceManager) (in *loaded, err error) {
	in = &loaded{args: config.Args{Flags: flags, Host: config.ThisHost()}}
	defer func() {
		for _, w := range in.warnings {
			ui.Output("==> WARNING: " + w.String())
		}
	}()
	err = in.chooseAddress(AddressChooser{})
	if err == nil {
		err = CheckIntroductions(in.rt)
	}
	if flags.LogJSON() {
		ui.UI = JSONUI{ui.UI}
	}
	if err != nil {
		return in, err
	}
	if in.files, err = openFiles(in.rt); err != nil {
		return in, suggestSecondAgent(err, in.rt)
	}
	credentials, err := loadCredentials(in.rt)
	switch w := (waiter{ui, signals, manager}); {
	case err != nil:
	case in.rt.Secure:
		err = in.enroll(credentials, w)
	case in.rt.AutoConfig.Enabled:
		err = in.receive(w)
	}
	if err != nil {
		in.files.close()
	}
	return in, err
}

// configure reads the configuration with the current arguments.
func (in *loaded) configure() (err error) {
	in.rt, in.warnings, err = config.Load(in.args)
	return err
}

// start starts the agent. INT or TERM cancels the start.
func start(signals *signals, cfg supervisor.Config) (*supervisor.Agent, error) {
	ctx, cancel := signals.untilStop(context.Background())
	defer cancel()
	signals.supervised.Store(true)
	tuneHeap(cfg.Memory)
	return supervisor.Start(ctx, cfg)
}
