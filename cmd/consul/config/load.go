package config

import (
	"fmt"
	"slices"

	"github.com/actor-consul/consul/cmd/consul/address"
	"github.com/actor-consul/consul/messages/wire"
)

// Args are the inputs of [Load].
type Args struct {
	Flags *FlagValues // the parsed command line; required
	Host  Host        // ThisHost(), except in tests
	// Given are the settings that the servers have given to this client agent (auto_config). Optional.
	Given *wire.AgentConfig
	// Enrollment describes a secure agent's credentials. Optional.
	Enrollment *Enrollment
	// ChooseAddress wraps address.Choose, to add inputs from outside the configuration. Optional.
	ChooseAddress AddressChooser
}

// AddressChooser chooses the address to advertise. In rt, only the names, the role and the join addresses are resolved.
type AddressChooser func(rt *Runtime, in address.Inputs) (address.Choice, error)

// dev is the configuration that -dev stands for: a server for this host only, which keeps its state in memory and has short
// timeouts. It overrides the defaults, and files override it.
const devSource = "-dev"

const dev = `
server    = true
bind_addr = "127.0.0.1"
log_level = "debug"

disable_keyring_file = true
enable_debug         = true

performance { raft_multiplier = 1 }
ui_config   { enabled = true }
ports       { grpc = 8502 }

gossip_lan {
  gossip_interval = "100ms"
  probe_interval  = "100ms"
  probe_timeout   = "100ms"
  suspicion_mult  = 3
}
gossip_wan {
  gossip_interval = "100ms"
  probe_interval  = "100ms"
  probe_timeout   = "100ms"
  suspicion_mult  = 3
}
`

// Load reads the files that the command line names, merges them with the flags and the defaults, and resolves the result
// into the configuration of an agent. Show the warnings to the user even if there is an error. The error has all mistakes
// that were found, as [Problems], or the first file that could not be read.
//
// To reload, call Load again with the same Args and compare the results with [Diff].
func Load(a Args) (*Runtime, []Warning, error) {
	if extra := a.Flags.extraArgs(); len(extra) > 0 {
		return nil, nil, Problems{{Text: fmt.Sprintf("Unexpected extra arguments: %v", extra)}} // Consul's text
	}
	m := newMerger(defaults(), a.Host)
	defer func() { a.Flags.logJSON, _ = m.all["log_json"].value.(bool) }()
	if a.Flags.Dev {
		m.addDev()
	}
	if a.Given != nil {
		if err := m.addGiven(a.Given); err != nil {
			return nil, nil, err
		}
	}
	m.add(a.Flags.lists())
	err := m.addFiles(a.Flags)
	m.add(a.Flags.withoutLists()) // also after an error, which -log-json formats
	if err != nil {
		return nil, m.warnings, err
	}
	for _, fragment := range a.Flags.HCL {
		m.addSource("-hcl", formatHCL, []byte(fragment))
	}
	services, err := m.addServiceDirs(a.Flags)
	if err != nil {
		return nil, m.warnings, err
	}
	m.checkLocal(a.Flags)
	if err := m.problems.err(); err != nil {
		return nil, m.warnings, err
	}
	m.warnWithoutEffect()
	m.warnAboutIDs()
	rt, more, err := resolve(m.all, a)
	if err == nil {
		a.Flags.services, rt.SkippedFiles = services, m.skipped
		if a.Flags.serviceDirs == nil {
			a.Flags.serviceDirs = append([]string{}, rt.ServiceDirs...)
		}
	}
	return rt, append(m.warnings, more...), err
}

// merger merges the sources of a configuration. Each source overrides those that were added before it.
type merger struct {
	host        Host
	all         settings
	unsupported map[string]bool // keys without effect that the user has set
	warnings    []Warning
	problems    Problems
	skipped     []string  // files in service directories
	dataDirs    []setting // each data_dir that the user has set, in order
}

func newMerger(lowest settings, host Host) *merger {
	return &merger{host: host, all: lowest, unsupported: map[string]bool{}}
}

// addDev adds the settings of -dev.
func (m *merger) addDev() {
	s, _, problems := decode(m.host, devSource, formatHCL, []byte(dev))
	if problems != nil {
		panic("config: " + problems.Error())
	}
	for path, v := range s {
		v.origin.line = 0 // the user has no file to look the line up in
		s[path] = v
	}
	m.all.merge(s)
}

// add adds settings that the user has made.
func (m *merger) add(s settings) {
	for _, path := range sortedKeys(s) {
		v := s[path]
		if v.key.Is(Enterprise) { // from a flag; for files, decode has added the warning
			m.warnings = append(m.warnings, warn(v.origin, enterpriseText, path))
			continue
		}
		if v.key.withoutEffect() {
			m.unsupported[path] = true
		}
		if path == "data_dir" {
			m.dataDirs = append(m.dataDirs, v)
		}
		m.all.put(v)
	}
}

func (m *merger) addSource(name, format string, data []byte) {
	m.add(m.decodeSource(name, format, data))
}

// decodeSource returns a source's settings, and records its warnings and problems.
func (m *merger) decodeSource(name, format string, data []byte) settings {
	s, warnings, problems := decode(m.host, name, format, data)
	m.warnings = append(m.warnings, warnings...)
	m.problems = append(m.problems, problems...)
	return s
}

func (m *merger) addFiles(flags *FlagValues) error {
	files, warnings, err := flags.Local.find(flags.Paths, flags.Format)
	m.warnings = append(m.warnings, warnings...)
	if err != nil {
		return err
	}
	for _, f := range files {
		data, err := f.read(flags.pipes)
		if err != nil {
			return err
		}
		s := m.decodeSource(f.path, f.format, data)
		if flags.Local.precedesVariable(f) {
			m.omitCopies(s, flags.Local)
		}
		m.add(s)
	}
	return nil
}

// warnAboutIDs adds a warning for each ID that is used twice.
func (m *merger) warnAboutIDs() {
	ids := slices.Concat(m.all["services"].ids, m.all["checks"].ids)
	m.warnings = append(m.warnings, duplicateIDs(ids)...)
}

// LoadServices returns only the services and top-level checks in files and directories. It returns the same errors as [Load].
func LoadServices(paths []string, host Host) ([]Service, []Check, []Warning, error) {
	m := newMerger(settings{}, host)
	if err := m.addFiles(&FlagValues{Paths: paths, pipes: map[string][]byte{}}); err != nil {
		return nil, nil, m.warnings, err
	}
	if err := m.problems.err(); err != nil {
		return nil, nil, m.warnings, err
	}
	m.warnAboutIDs()
	services, _ := m.all["services"].value.([]Service)
	checks, _ := m.all["checks"].value.([]Check)
	return services, checks, m.warnings, nil
}

// CheckDefinitions checks files that have nothing but definitions of services and checks, such as one that is about to be
// added to the configuration of an agent, or directories of -service-dir without other files. It reports false if a file has
// anything else, or a mistake that [Load] finds as well.
func CheckDefinitions(flags *FlagValues) (only bool, warnings []Warning, err error) {
	if len(flags.ServiceDirs) > 0 {
		if len(flags.Paths) > 0 {
			return false, nil, nil
		}
		warnings, err = checkServiceDirs(flags)
		return true, warnings, err
	}
	m := newMerger(settings{}, ValidatingHost())
	if err := m.addFiles(flags); err != nil || len(m.problems) > 0 || len(m.all) == 0 {
		return false, nil, nil //nolint:nilerr // Load reports the error
	}
	for path := range m.all {
		if path != "services" && path != "checks" {
			return false, nil, nil
		}
	}
	m.warnAboutIDs()
	r := &resolver{Runtime: &Runtime{settings: m.all}, warnings: m.warnings}
	fill(r.Runtime, runtimeFields, m.all)
	r.EnableLocalScriptChecks = true // the configuration of the agent decides
	r.definitions()
	for _, u := range slices.Concat(m.all["services"].ids, m.all["checks"].ids) {
		if u.script {
			r.warnings = append(r.warnings, warn(u.at, "%s %q has a script check, which requires enable_local_script_checks", u.what, u.id))
		}
	}
	return true, r.warnings, r.problems.err()
}

// checkServiceDirs checks the directories of -service-dir alone. The configuration of the agent decides whether checks may
// run programs. A file that an agent would skip is an error.
func checkServiceDirs(flags *FlagValues) ([]Warning, error) {
	m := newMerger(settings{}, ValidatingHost())
	m.addSource("", formatHCL, []byte("enable_local_script_checks = true"))
	if _, err := m.addServiceDirs(flags); err != nil {
		return m.warnings, err
	}
	m.warnAboutIDs()
	for _, path := range m.skipped {
		m.problems.add(origin{source: path}, "an agent would skip this file")
	}
	return m.warnings, m.problems.err()
}
