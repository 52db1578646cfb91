package container

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/config"
)

// setup is a container in the current directory.
type setup struct {
	t       *testing.T
	command string
	env     map[string]string
}

func newSetup(t *testing.T, command, local string) *setup {
	t.Chdir(t.TempDir())
	s := &setup{t, command + " -bind=127.0.0.1", map[string]string{
		"CONSUL_CONTAINER": "1", "CONSUL_CONFIG_DIR": "config/", "CONSUL_DATA_DIR": "data", config.LocalVariable: local,
	}}
	s.write("config/empty.json", "{}")
	s.write("own/empty.json", "{}")
	return s
}

func (s *setup) write(path, text string) {
	err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600))
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *setup) load() (*config.Runtime, []config.Warning, error) {
	env := func(name string) string { return s.env[name] }
	set := flag.NewFlagSet("agent", flag.PanicOnError)
	flags := config.Flags(set)
	flags.Local = Local(env)
	_ = set.Parse(Args(strings.Fields(s.command), env)[1:])
	_, err := flags.Files() // for auto_reload_config
	if err != nil {
		return nil, nil, err
	}
	return config.Load(config.Args{Flags: flags, Host: config.ThisHost()})
}

// TestPrecedence sets client_addr in every combination of sources. They are listed in the order of Consul's image.
func TestPrecedence(t *testing.T) {
	text := func(ip string) string { return `{"client_addr":"` + ip + `"}` }
	sources := []func(s *setup, ip string){
		func(s *setup, ip string) { s.write("config/a.json", text(ip)) },
		func(s *setup, ip string) { s.write("config/local.json", text(ip)) },
		func(s *setup, ip string) { s.env[config.LocalVariable] = text(ip) },
		func(s *setup, ip string) { s.write("config/z.json", text(ip)) },
		func(s *setup, ip string) { s.write("own/a.json", text(ip)); s.command += " -config-dir own" },
		func(s *setup, ip string) { s.write("a.json", text(ip)); s.command += " -config-file a.json" },
		func(s *setup, ip string) { s.env["CONSUL_CLIENT"] = "-client=" + ip },
		func(s *setup, ip string) { s.command += " -client " + ip },
		func(s *setup, ip string) { s.command += " -hcl " + text(ip) },
	}
	for chosen := 1; chosen < 1<<len(sources); chosen++ {
		t.Run(fmt.Sprintf("%09b", chosen), func(t *testing.T) {
			s, want := newSetup(t, "agent", ""), ""
			for i, add := range sources {
				if chosen&(1<<i) != 0 {
					want = fmt.Sprint("127.0.1.", i)
					add(s, want)
				}
			}
			rt, _, err := s.load()
			if err != nil {
				t.Fatal(err)
			}
			if got := rt.Value("client_addr"); got != want {
				t.Errorf("got %v, want %s", got, want)
			}
		})
	}
}

// TestSourcesRead checks which sources each form of the command reads, and how often.
func TestSourcesRead(t *testing.T) {
	for _, test := range []struct{ command, want, warning string }{
		{"agent", "[image variable]", ""},
		{"agent -config-dir=own", "[image variable own]", ""},
		{"agent -config-dir=own -config-dir=./config", "[own image variable]", ""},
		{"agent -config-dir=own -config-file=./config/a.json", "[variable own image]", ""},
		{"agent -config-dir=own -config-file=config/local.json", "[image own variable]", ""},
		{"agent -config-format=json", "[image variable]", ""},
		{"agent -datacenter=local", "[image variable]", ""},
		{"agent -datacenter=other", "[image variable]", "datacenter is overridden by -datacenter"},
		{"agent -node-meta=rack:1 -node-meta=zone:a", "[image variable]", ""},
		{"agent -node-meta=rack:2", "[image variable]", "a key of node_meta is overridden"},
		{"consul agent", "[image variable]", ""},
		{"consul agent -config-dir=config", "[image variable]", ""},
		{"consul agent -config-file=config", "[image variable]", ""},
		{"consul agent -config-file=config/local.json", "[variable]", ""},
		{"consul agent -config-dir=own", "[own]", "not used"},
	} {
		t.Run(test.command, func(t *testing.T) {
			s := newSetup(t, test.command+" -data-dir=data", `retry_join = ["variable"], datacenter = "local", node_meta { rack = "1" }`)
			s.write("config/a.json", `{"retry_join": ["image"]}`)
			s.write("own/a.json", `{"retry_join": ["own"]}`)
			rt, warnings, err := s.load()
			if err != nil {
				t.Fatal(err)
			}
			if got := fmt.Sprint(rt.Value("retry_join")); got != test.want {
				t.Errorf("read %s, want %s", got, test.want)
			}
			_, said, warned := strings.Cut(fmt.Sprint(warnings), config.LocalVariable)
			if warned != (test.warning != "") || !strings.Contains(said, test.warning) {
				t.Errorf("the warnings are %v, want %q", warnings, test.warning)
			}
		})
	}
}

// TestCopyOfVariable starts with the local.json that Consul's image leaves behind.
func TestCopyOfVariable(t *testing.T) {
	text := func(keys ...string) string {
		var watches []string
		for _, key := range keys {
			watches = append(watches, `{"type": "key", "key": "`+key+`", "args": ["true"]}`)
		}
		return `{"watches": [` + strings.Join(watches, ",") + `], "service": {"name": "web"}, "check": {"name": "c", "ttl": "1m"}}`
	}
	for name, test := range map[string]struct {
		file, variable string
		watches        int
		warned         bool
	}{
		"same":        {text("a") + "\n", text("a"), 1, false},
		"reformatted": {strings.ReplaceAll(text("a"), ",", ",\n"), text("a"), 1, false},
		"added":       {text("a"), text("b", "a"), 2, false},
		"changed":     {text("a", "b"), text("a", "c"), 3, true},
		"no variable": {text("a"), "", 1, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSetup(t, "agent", test.variable)
			s.write("config/local.json", test.file)
			rt, warnings, err := s.load()
			if err != nil {
				t.Fatal(err)
			}
			if len(rt.Watches) != test.watches || len(rt.Services) != 1 || len(rt.Checks) != 1 {
				t.Errorf("%d watches, %d services and %d checks", len(rt.Watches), len(rt.Services), len(rt.Checks))
			}
			if strings.Contains(fmt.Sprint(warnings), "local.json") != test.warned {
				t.Errorf("the warnings are %v", warnings)
			}
		})
	}
}

// TestDataOfEarlierReleases sets data_dir to "local" in the variable, and to "file" in a file that it overrides.
func TestDataOfEarlierReleases(t *testing.T) {
	const refused = ""
	for _, test := range []struct{ command, withData, want string }{
		{"agent", "local", refused},
		{"agent", "local data", refused},
		{"agent -data-dir=other", "local", refused},
		{"consul agent -config-dir=config", "file", refused},
		{"agent", "", "data"},
		{"agent", "data", "data"},
		{"agent", "file", "data with a warning"},
		{"agent -data-dir=./local/", "local", "local"},
		{"agent -dev", "local", "."},
		{`agent -hcl=data_dir="other"`, "local", "other with a warning"},
		{"consul agent -config-dir=config", "local file", "local with a warning"},
	} {
		t.Run(test.command+" with "+test.withData, func(t *testing.T) {
			s := newSetup(t, test.command, `{"data_dir": "local"}`)
			s.write("config/a.json", `{"data_dir": "file"}`)
			for dir := range strings.FieldsSeq(test.withData) {
				s.write(dir+"/node-id", "")
			}
			rt, warnings, err := s.load()
			got := refused
			if err == nil {
				got = filepath.Base(rt.DataDir)
			}
			if strings.Contains(fmt.Sprint(warnings), "contains an agent's data") {
				got += " with a warning"
			}
			if got != test.want {
				t.Errorf("the data directory is %q (%v), want %q", got, err, test.want)
			}
		})
	}
}
