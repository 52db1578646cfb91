package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// addServiceDirs adds the services in the files of -service-dir and service_dirs. A file with a mistake is left out as a whole, with a warning,
// and its services stay as the last Load has found them: a service never runs without one of its checks. It returns the
// settings of each file, for the next Load.
//
// For that, a service and its checks have to be in one file, and nothing else may be there. It is a mistake that prevents a start
// if a file has other settings, or if a check elsewhere is for one of these services: to leave that out would not be safe.
func (m *merger) addServiceDirs(flags *FlagValues) (map[string]settings, error) {
	used := map[string]settings{}
	own := map[string]origin{} // the services of these files, by ID
	configured := flags.serviceDirs
	if configured == nil {
		configured, _ = m.all["service_dirs"].value.([]string)
	}
	taken := map[[2]string]usedID{} // by usedID.folded
	for _, u := range slices.Concat(m.all["services"].ids, m.all["checks"].ids) {
		taken[u.folded()] = u
	}
	for _, dir := range slices.Concat(flags.ServiceDirs, configured) {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return nil, unreadable(dir, err)
		}
		for _, e := range entries {
			path := filepath.Join(dir, e.Name())
			if info, err := os.Stat(path); formatOf(path) == "" || err == nil && !info.Mode().IsRegular() {
				continue
			}
			s, problems := m.serviceFile(path, taken)
			if problems != nil {
				s, m.skipped = flags.services[path], append(m.skipped, path)
				m.leaveOut(problems, len(s) > 0)
			}
			if len(s) == 0 {
				continue
			}
			used[path] = s
			for _, u := range s["services"].ids {
				taken[u.folded()] = u
				if u.what == "service" {
					own[u.id] = u.at
				}
			}
			m.add(s)
		}
	}
	for _, u := range m.all["checks"].ids {
		if at, ok := own[u.service]; ok {
			m.problems.add(u.at, "check %q belongs to the service at %s: move it into that service definition, so that neither can be skipped without the other", u.id, at)
		}
	}
	return used, nil
}

// serviceFile reads a file of -service-dir. The problems are reasons to leave it out.
func (m *merger) serviceFile(path string, taken map[[2]string]usedID) (settings, Problems) {
	data, err := file{path: path}.read(nil)
	if err != nil {
		return nil, Problems{{Source: path, Text: fmt.Sprintf("it cannot be read: %v", errors.Unwrap(err))}}
	}
	s, warnings, problems := decode(m.host, path, formatOf(path), data)
	for _, key := range sortedKeys(s) {
		if key != "services" {
			m.problems.add(s[key].origin, "%s is not allowed in -service-dir or service_dirs, where invalid files are skipped: move it to a file in -config-dir", key)
		}
	}
	if len(problems) > 0 {
		return nil, problems
	}
	if len(data) == 0 { // as a crash may leave it
		m.skipped = append(m.skipped, path)
		warnings = append(warnings, Warning{Source: path, Text: "the file is empty; delete it or add a comment if that is intended"})
	}
	isOn := func(key string) bool { on, _ := m.all[key].value.(bool); return on }
	var rivals []usedID
	for _, u := range s["services"].ids {
		if other, ok := taken[u.folded()]; ok {
			rivals = append(rivals, other)
		}
	}
	problems = idProblems(append(rivals, s["services"].ids...), isOn("server"), isOn("enable_script_checks") || isOn("enable_local_script_checks"))
	if problems = slices.DeleteFunc(problems, func(p Problem) bool { return p.Source != path }); len(problems) > 0 {
		return nil, problems
	}
	m.warnings = append(m.warnings, warnings...)
	return s, nil
}

// leaveOut warns about a file that is left out. If it is kept, its services are those that it had before.
func (m *merger) leaveOut(problems Problems, kept bool) {
	first := problems[0]
	effect := "its services are not registered"
	if kept {
		effect = "its services are unchanged"
	}
	if n := len(problems) - 1; n > 0 {
		first.Text += fmt.Sprintf(" (and %d more)", n)
	}
	m.warnings = append(m.warnings, Warning{Source: first.Source, Line: first.Line, LeftOut: true, Text: "the file is skipped, and " + effect + ": " + first.Text})
}
