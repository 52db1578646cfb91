package agent

import (
	"errors"
	"flag"

	"github.com/posener/complete"

	"github.com/actor-consul/consul/cmd/consul/agent"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/config"
)

// validateCommand checks configuration files as an agent does when it starts.
type validateCommand struct {
	cli.Base
	format cli.Choice
	quiet  bool

	serviceDirs cli.List
}

func newValidateCommand(ui cli.UI) cli.Command {
	c := &validateCommand{
		Base: cli.NewBase(ui, cli.Usage{
			Name:     "validate",
			Operands: "FILE_OR_DIRECTORY...",
			Summary:  "Validate configuration files and directories",
			About: `
Loads configuration files and directories as the agent would, and reports
every error that would prevent it from starting. The files must form a
complete configuration, so this command can fail for an agent that gets
further settings from flags. Problems specific to this machine, such as a
missing address or a certificate that does not match its key, are warnings.

Files and directories that contain only service and check definitions are
validated on their own, without settings such as data_dir. An invalid file in
-service-dir is an error, unless you also pass the agent's configuration: the
agent would skip the file and start, so it is then a warning.`,
			Example: `
$ consul validate /etc/consul.d
Configuration is valid!

$ consul validate web.json
Configuration is valid!`,
		}),
		format: cli.Choice{Options: []string{"hcl", "json"}},
	}
	c.Flags.Var(&c.format, "config-format", "parse every file as `FORMAT` (hcl or json), regardless of its extension")
	c.Flags.Var(&c.serviceDirs, "service-dir", "check the directory `PATH` as the agent's -service-dir does")
	c.Flags.BoolVar(&c.quiet, "quiet", false, "print only errors")
	return c
}

// AutocompleteArgs implements cli.CommandAutocomplete.
func (c *validateCommand) AutocompleteArgs() complete.Predictor { return complete.PredictFiles("*") }

// Run implements cli.Command.
func (c *validateCommand) Run(args []string) int {
	paths, ok := c.Parse(args, 0, -1)
	if !ok {
		return 1
	}
	if len(paths) == 0 && len(c.serviceDirs) == 0 {
		return c.UsageError(errors.New("needs FILE_OR_DIRECTORY..."))
	}
	warnings, err := c.validate(paths)
	if !c.quiet {
		for _, w := range warnings {
			c.UI.Warn("WARNING: " + cli.PrintableLines(w.String()))
		}
	}
	if err != nil {
		return c.Failed("Config validation failed:\n%s", cli.Indent(cli.PrintableLines(err.Error())))
	}
	if !c.quiet {
		c.UI.Output("Configuration is valid!")
	}
	return 0
}

// validate checks a configuration as an agent does when it starts. A configuration that does not
// fit this machine only is valid, with a warning: it may be for another one.
func (c *validateCommand) validate(paths []string) ([]config.Warning, error) {
	flags := config.Flags(flag.NewFlagSet("agent", flag.ContinueOnError))
	flags.Paths, flags.Format, flags.ServiceDirs = paths, c.format.Word, c.serviceDirs
	if only, warnings, err := config.CheckDefinitions(flags); only {
		return warnings, err
	}
	chooser := agent.AddressChooser{SkipCloud: true}
	rt, warnings, here := config.Load(config.Args{Flags: flags, Host: config.ValidatingHost(), ChooseAddress: chooser.Choose})
	if here == nil {
		if err := agent.CheckIntroductions(rt); err != nil {
			return warnings, err
		}
		var about []string
		about, here = agent.CheckCertificates(rt)
		for _, text := range about {
			warnings = append(warnings, config.Warning{Text: text})
		}
	} else {
		var err error
		if _, warnings, err = config.Load(config.Args{Flags: flags, Host: config.AnyHost()}); err != nil {
			return warnings, err
		}
	}
	if here != nil {
		warnings = append(warnings, config.Warning{Text: "an agent would not start with this configuration on this machine: " + here.Error()})
	}
	return warnings, nil
}
