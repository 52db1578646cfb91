package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"

	"github.com/actor-consul/consul/cmd/consul/datadir"
)

// LocalVariable is the environment variable with additional configuration for the container image.
const LocalVariable = "CONSUL_LOCAL_CONFIG"

const localName = "local.json"

// Local is the value of [LocalVariable]. Consul's image writes it to local.json in its configuration directory. Here it has that
// file's precedence, but is not written, so the directory can be read-only.
type Local struct {
	Dir  string // the image's configuration directory
	Text string // JSON or HCL; empty if the variable is not set
}

// File returns the path that stands for the variable.
func (l Local) File() string { return filepath.Join(l.Dir, localName) }

// IsDir reports whether path names the image's configuration directory.
func (l Local) IsDir(path string) bool { return samePath(path, l.Dir) }

// find lists the configuration files, including the variable. An existing local.json is read just before the variable: dropping it
// could disable ACLs.
func (l Local) find(paths []string, format string) (files []file, warnings []Warning, err error) {
	if l.Dir == "" {
		return find(paths, format)
	}
	for _, path := range paths {
		found, more, err := find([]string{path}, format)
		warnings = append(warnings, more...)
		named := filepath.Base(path) == localName && l.IsDir(filepath.Dir(path))
		onlyVariable := named && l.Text != "" && errors.Is(err, fs.ErrNotExist)
		if err != nil && !onlyVariable {
			return nil, warnings, err
		}
		if l.Text != "" && (named || l.IsDir(path)) {
			at := slices.IndexFunc(found, func(f file) bool { return filepath.Base(f.path) > localName })
			if at < 0 {
				at = len(found)
			}
			found = slices.Insert(found, at, file{path: LocalVariable, format: formatHCL, text: l.Text})
		}
		// A command can name a file of the image's directory again. Reading it twice would duplicate its watches and other lists.
		files = slices.DeleteFunc(files, func(f file) bool { return named && f.text != "" || samePath(f.path, path) })
		files = append(files, found...)
	}
	return files, warnings, nil
}

// precedesVariable reports whether f is an existing local.json that is read in addition to the variable.
func (l Local) precedesVariable(f file) bool {
	return l.Text != "" && f.text == "" && filepath.Base(f.path) == localName && l.IsDir(filepath.Dir(f.path))
}

// omitCopies removes the list items from local.json's settings that the variable also has. Consul's image leaves a copy of the variable
// in that file, and appending one list to the other would run each watch twice.
func (m *merger) omitCopies(onDisk settings, l Local) {
	variable, _, _ := decode(m.host, LocalVariable, formatHCL, []byte(l.Text)) // its problems are reported when it is added
	for _, path := range sortedKeys(onDisk) {
		set := onDisk[path]
		items, newer := reflect.ValueOf(set.value), reflect.ValueOf(variable[path].value)
		if set.key.Kind.info().merge == nil || items.Kind() != reflect.Slice || newer.Kind() != reflect.Slice {
			continue
		}
		kept := reflect.Zero(items.Type())
		for _, item := range items.Seq2() {
			if !hasItem(newer, item) {
				kept = reflect.Append(kept, item)
			}
		}
		if kept.Len() == 0 {
			delete(onDisk, path)
			continue
		}
		set.value = kept.Interface()
		onDisk[path] = set
		m.warnings = append(m.warnings, warn(set.origin, "%s is combined with the list in %s; delete this file if it is an old copy of the variable", path, LocalVariable))
	}
}

func hasItem(list, item reflect.Value) bool {
	for _, other := range list.Seq2() {
		if reflect.DeepEqual(other.Interface(), item.Interface()) {
			return true
		}
	}
	return false
}

// checkLocal reports the variable's settings that have no effect. Before 0.8.0, it overrode files and flags.
func (m *merger) checkLocal(flags *FlagValues) {
	if flags.Local.Dir != "" && !flags.Dev {
		m.checkAbandonedData()
	}
	if flags.Local.Text == "" {
		return
	}
	files, _, _ := flags.Local.find(flags.Paths, flags.Format)
	if !slices.ContainsFunc(files, func(f file) bool { return f.text != "" }) {
		m.warnings = append(m.warnings, warn(origin{source: LocalVariable}, "not used; add -config-dir=%s", flags.Local.Dir))
		return
	}
	local, _, _ := decode(m.host, LocalVariable, formatHCL, []byte(flags.Local.Text))
	for _, path := range sortedKeys(local) {
		set, used := local[path], m.all[path]
		merge := set.key.Kind.info().merge
		isMap := reflect.ValueOf(set.value).Kind() == reflect.Map
		switch {
		case merge == nil && !reflect.DeepEqual(set.value, used.value):
			m.warnings = append(m.warnings, warn(set.origin, "%s is overridden by %s", path, used.origin))
		case merge != nil && isMap && used.value != nil && !reflect.DeepEqual(merge(used.value, set.value, false), used.value):
			m.warnings = append(m.warnings, warn(set.origin, "a key of %s is overridden by a later file or flag", path))
		}
	}
}

// checkAbandonedData rejects a start that would ignore data which a release before 0.8.0 stored elsewhere. Those releases let the
// variable's data_dir override everything except -hcl, but dropped the variable for some spellings of its directory. They also
// overrode a file's data_dir, so that only gets a warning.
func (m *merger) checkAbandonedData() {
	used := m.all["data_dir"]
	dir, _ := used.value.(string)
	for _, other := range m.dataDirs {
		old, _ := other.value.(string)
		variableLost := other.origin.source == LocalVariable && used.origin.source != "-hcl"
		variableWon := used.origin.source == LocalVariable && !datadir.HasData(dir)
		text := fmt.Sprintf("data_dir %[1]s contains an agent's data, but %[2]s takes precedence; "+
			"to keep the data, add -data-dir=%[1]s to the command, or to use %[2]s, remove this data_dir", old, dir)
		switch {
		case !datadir.HasData(old) || samePath(old, dir):
		case variableLost || variableWon:
			m.problems = append(m.problems, Problem{other.origin.source, other.origin.line, text})
		default:
			m.warnings = append(m.warnings, warn(other.origin, "%s", text))
		}
	}
}

// samePath reports whether two paths are equal, or name the same existing file.
func samePath(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return filepath.Clean(a) == filepath.Clean(b) || errFirst == nil && errSecond == nil && os.SameFile(first, second)
}
