package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// loaded returns the names of the services, their ports, and the files that are left out with the reasons.
func loaded(t *testing.T, a Args) (services, leftOut string) {
	t.Helper()
	rt, warnings, err := Load(a)
	if err != nil {
		t.Fatal(err)
	}
	var names, files []string
	for _, s := range rt.Services {
		names = append(names, s.Name)
	}
	for _, w := range warnings {
		if w.LeftOut {
			files = append(files, filepath.Base(w.Source)+": "+w.Text)
		}
	}
	return strings.Join(names, " "), strings.Join(files, "\n")
}

// TestServiceDir checks which mistakes leave out a file.
func TestServiceDir(t *testing.T) {
	const good = `{"service": {"name": "good"}}`
	for name, c := range map[string]struct{ file, reason string }{
		"fine":          {`{"services": [{"name": "web", "check": {"ttl": "1m"}}]}`, ""},
		"syntax":        {`{"service": {"name": "web"`, "the file is skipped, and its services are not registered: "},
		"nothing":       {``, ""},
		"no_name":       {`{"service": {"port": 1}}`, "a service needs a name"},
		"unknown_key":   {`{"service": {"nmae": "web"}}`, "nmae"},
		"bad_check":     {`{"service": {"name": "web", "check": {"http": "http://localhost"}}}`, "a check needs an interval"},
		"several":       {`{"services": [{"port": 1}, {"port": 2}]}`, "(and 1 more)"},
		"script":        {`{"service": {"name": "web", "check": {"args": ["true"], "interval": "1m"}}}`, "enable_local_script_checks"},
		"servers":       {`{"service": {"name": "consul"}}`, "reserved for the servers"},
		"case":          {`{"service": {"name": "GOOD"}}`, "ignores case"},
		"no_utf8":       {"{\"service\": {\"name\": \"\xfc\"}}", "UTF-8"},
		"one_of_two":    {`{"services": [{"name": "web"}, {"port": 99999, "name": "b"}]}`, "99999"},
		"unknown_block": {`{"servce": {"name": "web"}}`, "service"},
	} {
		dir := write(t, map[string]string{"a.json": good, "b.json": c.file, "c.txt": "no configuration"})
		services, leftOut := loaded(t, args(t, "-dev", "-service-dir", dir))
		want := "good"
		if name == "fine" {
			want = "good web"
		}
		if services != want || (leftOut != "") != (c.reason != "") || !strings.Contains(leftOut, c.reason) {
			t.Errorf("%s: services %s, left out %q, want %q", name, services, leftOut, c.reason)
		}
	}
}

// TestServiceDirStrict checks the mistakes that are not safe to leave out.
func TestServiceDirStrict(t *testing.T) {
	for name, c := range map[string]struct{ file, more, err string }{
		"setting":       {`{"acl": {"enabled": true}, "service": {"port": 1}}`, ``, "acl.enabled is not allowed in -service-dir or service_dirs"},
		"node_check":    {`{"check": {"name": "disk", "ttl": "1m"}}`, ``, "checks is not allowed in -service-dir"},
		"check_outside": {`{"service": {"name": "web"}}`, `check { name = "c" ttl = "1m" service_id = "web" }`, "move it into that service"},
	} {
		dir := write(t, map[string]string{"a.json": c.file})
		if err := loadError(t, "-dev", "-service-dir", dir, "-hcl", c.more); !strings.Contains(err, c.err) {
			t.Errorf("%s: %s", name, err)
		}
	}
	if err := loadError(t, "-dev", "-service-dir", "/does/not/exist"); !strings.Contains(err, "cannot be read") {
		t.Error(err)
	}
}

// TestServiceDirsOfConfiguration names the directory in a file, for agents whose command line stays as it is. A reload reads its
// files again, and only a restart takes another directory.
func TestServiceDirsOfConfiguration(t *testing.T) {
	dir, other := write(t, map[string]string{"a.json": `{"service": {"name": "a"}}`, "bad.hcl": `service {`}), write(t, map[string]string{"b.json": `{"service": {"name": "b"}}`})
	files := write(t, map[string]string{"agent.json": fmt.Sprintf(`{"service_dirs": [%q]}`, dir)})
	a := args(t, "-dev", "-config-dir", files)
	if services, leftOut := loaded(t, a); services != "a" || !strings.Contains(leftOut, "bad.hcl: the file is skipped") {
		t.Errorf("services %s, left out %q", services, leftOut)
	}
	if found, err := a.Flags.Files(); err != nil || !slices.Contains(found, filepath.Join(dir, "a.json")) {
		t.Errorf("the files to watch are %s, error %v", found, err)
	}
	for path, text := range map[string]string{
		filepath.Join(files, "agent.json"): fmt.Sprintf(`{"service_dirs": [%q]}`, other), filepath.Join(dir, "c.json"): `{"service": {"name": "c"}}`,
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if services, _ := loaded(t, a); services != "a c" {
		t.Errorf("services %s after a reload", services)
	}
}

// TestServiceDirReload checks that a service stays while its file has a mistake, and goes with its file.
func TestServiceDirReload(t *testing.T) {
	dir := write(t, map[string]string{"a.json": `{"service": {"name": "a"}}`, "b.json": `{"service": {"name": "b"}}`})
	a := args(t, "-dev", "-service-dir", dir)
	file := filepath.Join(dir, "b.json")
	for i, step := range []struct{ text, services, leftOut string }{
		{`{"service": {"name": "b"}}`, "a b", ""},
		{`{"service": {`, "a b", "its services are unchanged"},
		{`{"service": {"name": ""}}`, "a b", "its services are unchanged"},
		{`{"service": {"name": "c"}}`, "a c", ""},
		{"", "a", ""}, // removed
		{`{"service": {`, "a", "its services are not registered"},
	} {
		err := os.WriteFile(file, []byte(step.text), 0o600)
		if step.text == "" {
			err = os.Remove(file)
		}
		if err != nil {
			t.Fatal(err)
		}
		if services, leftOut := loaded(t, a); services != step.services || !strings.Contains(leftOut, step.leftOut) || (leftOut == "") != (step.leftOut == "") {
			t.Errorf("step %d: services %s, left out %q", i, services, leftOut)
		}
	}
}

func TestTruncatedServiceFileCountsAsSkipped(t *testing.T) {
	dir := write(t, map[string]string{"a.hcl": "", "b.hcl": "# no services yet\n"})
	rt, _, err := Load(args(t, "-dev", "-service-dir", dir))
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(rt.SkippedFiles, []string{filepath.Join(dir, "a.hcl")}) {
		t.Errorf("the skipped files are %v", rt.SkippedFiles)
	}
}

func TestReloadReplacesSkippedFiles(t *testing.T) {
	const valid, invalid = `service { name = "a" }`, "service {"
	for name, tt := range map[string]struct {
		before, after string
		skipped       int
	}{"broken": {valid, invalid, 1}, "repaired": {invalid, valid, 0}, "still_invalid": {invalid, invalid, 1}} {
		dir := write(t, map[string]string{"a.hcl": tt.before})
		started, _, err := Load(args(t, "-dev", "-service-dir", dir))
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, "a.hcl"), []byte(tt.after), 0o600); err != nil {
			t.Fatal(err)
		}
		reloaded, _, err := Load(args(t, "-dev", "-service-dir", dir, "-datacenter", "other"))
		if err != nil {
			t.Fatal(err)
		}
		if rt := InForce(started, reloaded); len(rt.SkippedFiles) != tt.skipped || rt.Datacenter != started.Datacenter {
			t.Errorf("%s: the skipped files are %v, and the datacenter is %s", name, rt.SkippedFiles, rt.Datacenter)
		}
	}
}
