package config

import (
	"encoding/binary"
	"errors"
	"flag"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/actor-consul/consul/cmd/consul/address"
	"github.com/actor-consul/consul/messages"
)

// locals returns a Host.Locals that has one address on each of eth0, eth1 and so on.
func locals(addrs ...string) func() ([]address.Local, error) {
	var list []address.Local
	for i, a := range addrs {
		list = append(list, address.Local{Addr: netip.MustParseAddr(a), Interface: "eth" + strconv.Itoa(i)})
	}
	return func() ([]address.Local, error) { return list, nil }
}

// testHost returns a Host with one private address.
func testHost() Host {
	return Host{
		Hostname: func() (string, error) { return "web1", nil },
		Locals:   locals("10.1.10.38", "2001:db8::38"),
		Expand: func(text string) (string, error) {
			answers := map[string]string{
				"{{ GetPrivateIP }}":  "10.1.10.38",
				"{{ GetAllPrivate }}": "10.1.10.38 172.17.0.1",
				"{{ GetNothing }}":    " ",
			}
			if a, ok := answers[text]; ok {
				return a, nil
			}
			return "", errors.New("no such function")
		},
		LookupIP: func(name string) (netip.Addr, error) {
			if name == "localhost" {
				return netip.MustParseAddr("127.0.0.1"), nil
			}
			return netip.Addr{}, errors.New("no such host")
		},
		Getenv:     func(string) string { return "" },
		GOMAXPROCS: 2,
	}
}

// args parses a command line, for testHost.
func args(t *testing.T, line ...string) Args {
	t.Helper()
	fs := flag.NewFlagSet("agent", flag.ContinueOnError)
	fs.SetOutput(io.Discard)
	v := Flags(fs)
	if err := fs.Parse(line); err != nil {
		t.Fatal(err)
	}
	return Args{Flags: v, Host: testHost()}
}

// load loads a valid command line.
func load(t *testing.T, line ...string) *Runtime {
	t.Helper()
	rt, _, err := Load(args(t, line...))
	if err != nil {
		t.Fatalf("Load(%q): %v", line, err)
	}
	return rt
}

// loadError loads an invalid command line, and returns the error.
func loadError(t *testing.T, line ...string) string {
	t.Helper()
	rt, _, err := Load(args(t, line...))
	if err == nil {
		t.Fatalf("Load(%q) accepted it", line)
	}
	if rt != nil {
		t.Errorf("Load(%q) returned a Runtime and an error", line)
	}
	return err.Error()
}

func warningsOf(t *testing.T, line ...string) []string {
	t.Helper()
	_, warnings, _ := Load(args(t, line...))
	texts := []string{}
	for _, w := range warnings {
		texts = append(texts, w.String())
	}
	return texts
}

// write writes files into a new directory.
func write(t *testing.T, files map[string]string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestMergeOrder(t *testing.T) {
	dir := write(t, map[string]string{
		"a.hcl":  `log_level = "warn"  retry_join = ["a"]  node_meta { k = "a" x = "a" }  datacenter = "file"`,
		"b.json": `{"log_level": "err", "retry_join": ["b"], "node_meta": {"k": "b"}, "raft_trailing_logs": 7}`,
	})
	a, b := filepath.Join(dir, "a.hcl"), filepath.Join(dir, "b.json")
	rt := load(t, "-dev", "-config-file", a, "-config-file", b,
		"-retry-join", "flag1", "-retry-join", "flag2", "-datacenter", "flag", "-node-meta", "k:flag", "-node", "flag",
		"-hcl", `node_name = "hcl" retry_join = ["hcl"]`)

	check := func(what string, got, want any) {
		t.Helper()
		if !equal(got, want) {
			t.Errorf("%s is %v, want %v", what, got, want)
		}
	}
	check("a default", rt.SnapshotThreshold, uint64(16384))
	check("-dev over a default", rt.RaftMultiplier, 1)
	check("a file over -dev", rt.LogLevel, "err")
	check("a file over a default", rt.TrailingLogs, uint64(7))
	check("a flag over a file", rt.Datacenter, "flag")
	check("-hcl over a flag", rt.NodeName, "hcl")
	check("a list", rt.RetryJoin, []string{"flag1", "flag2", "a", "b", "hcl"})
	check("a map", rt.NodeMeta, map[string]string{"k": "flag", "x": "a"})

	check("origin of a default", rt.Origin("raft_snapshot_threshold"), "")
	check("origin in -dev", rt.Origin("performance.raft_multiplier"), "-dev")
	check("origin in a file", rt.Origin("log_level"), b+":1")
	check("origin in a flag", rt.Origin("datacenter"), "-datacenter")
	check("origin in -hcl", rt.Origin("node_name"), "-hcl:1")
}

func TestOrderOfFiles(t *testing.T) {
	dir := write(t, map[string]string{"one.hcl": `node_name = "one"`, "two.hcl": `node_name = "two"`, "d/three.hcl": `node_name = "three"`})
	one, two, d := filepath.Join(dir, "one.hcl"), filepath.Join(dir, "two.hcl"), filepath.Join(dir, "d")
	tests := map[string]struct {
		line []string
		want string
	}{
		"as_given":       {[]string{"-config-file", two, "-config-file", one}, "one"},
		"file_after_dir": {[]string{"-config-dir", d, "-config-file", one}, "one"},
		"dir_after_file": {[]string{"-config-file", one, "-config-dir", d}, "three"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			if got := load(t, append([]string{"-dev"}, tt.line...)...).NodeName; got != tt.want {
				t.Errorf("node_name is %q, want %q", got, tt.want)
			}
		})
	}
}

func TestDirectory(t *testing.T) {
	dir := write(t, map[string]string{
		"20.hcl":       `retry_join = ["20"]`,
		"10.json":      `{"retry_join": ["10"]}`,
		"30.hcl":       ``,
		"40.json":      "\n",
		"README":       `not a configuration`,
		"agent.pem":    `not a configuration, and no surprise`,
		"consul.env":   `CONSUL_HTTP_TOKEN=`,
		"backup.token": `a secret for the backups`,
		"sub/50.hcl":   `retry_join = ["50"]`,
	})
	if err := os.Symlink(filepath.Join(dir, "20.hcl"), filepath.Join(dir, "60.hcl")); err != nil {
		t.Fatal(err)
	}
	if got, want := load(t, "-dev", "-config-dir", dir).RetryJoin, []string{"10", "20", "20"}; !slices.Equal(got, want) {
		t.Errorf("retry_join is %q, want %q", got, want)
	}
	want := filepath.Join(dir, "README") + ": skipped: the name must end in .hcl or .json, or -config-format must be given"
	if got := warningsOf(t, "-dev", "-config-dir", dir); !slices.Equal(got, []string{want}) {
		t.Errorf("warnings are %q, want %q", got, want)
	}
}

// A dangling link stands for a file that disappears while its directory is read.
func TestVanishedFile(t *testing.T) {
	for _, tt := range []struct {
		name, format string
		fails        bool
	}{{"web.tmp", "", false}, {"web.hcl", "", true}, {"web.tmp", formatHCL, true}} {
		dir := t.TempDir()
		if err := os.Symlink("missing", filepath.Join(dir, tt.name)); err != nil {
			t.Fatal(err)
		}
		flags := FlagValues{Paths: []string{dir}, Format: tt.format}
		if files, err := flags.Files(); len(files) > 0 || (err != nil) != tt.fails {
			t.Errorf("%+v: found %q, %v", tt, files, err)
		}
	}
}

// TestNamedFile reads files that -config-file names. Their names say nothing about the format, or something else.
func TestNamedFile(t *testing.T) {
	dir := write(t, map[string]string{
		"json.conf": `{"node_name": "conf"}`,
		"hcl.conf":  `node_name = "conf"`,
		"consul":    `node_name = "conf"`,
		"A.JSON":    `{"node_name": "conf"}`,
	})
	for _, line := range [][]string{
		{"json.conf"}, {"hcl.conf"}, {"consul"}, {"A.JSON"}, {"json.conf", "-config-format", "json"}, {"hcl.conf", "-config-format", "hcl"},
	} {
		line = append([]string{"-dev", "-config-file", filepath.Join(dir, line[0])}, line[1:]...)
		if got := load(t, line...).NodeName; got != "conf" {
			t.Errorf("%q: node_name is %q", line, got)
		}
		if got := warningsOf(t, line...); len(got) > 0 {
			t.Errorf("%q warns: %q", line, got)
		}
	}
}

// TestReloadFromAPipe reads a configuration from a pipe, which has it only once, and reloads it.
func TestReloadFromAPipe(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pipe")
	if out, err := exec.Command("mkfifo", path).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	written := make(chan error, 1)
	go func() { written <- os.WriteFile(path, []byte(`node_name = "pipe"`), 0o600) }()
	a := args(t, "-dev", "-config-file", path)
	for range 2 {
		if rt, _, err := Load(a); err != nil || rt.NodeName != "pipe" {
			t.Fatalf("%+v, %v", rt, err)
		}
	}
	if err := <-written; err != nil {
		t.Error(err)
	}
}

// TestEncodings reads files as the editors of several systems save them.
func TestEncodings(t *testing.T) {
	const hcl, json = "datacenter = \"dc7\"\r\nnode_meta { city = \"Zürich\" }\r\n", `{"datacenter": "dc7", "node_meta": {"city": "Zürich"}}`
	dir := write(t, map[string]string{
		"mark.hcl":     "\ufeff" + hcl,
		"mark.json":    "\ufeff" + json,
		"utf16.hcl":    utf16Text(hcl),
		"utf16.json":   utf16Text(json),
		"empty.json":   "\ufeff\r\n",
		"mac.hcl":      "# comment\r" + strings.ReplaceAll(hcl, "\n", ""),
		"no_mark.hcl":  utf16Text(hcl)[2:],
		"no_mark.json": utf16Text(json)[2:],
		"latin1.hcl":   strings.ReplaceAll(hcl, "ü", "\xfc"),
		"latin1.json":  strings.ReplaceAll(json, "ü", "\xfc"),
	})
	for _, name := range []string{"mark.hcl", "mark.json", "utf16.hcl", "utf16.json", "mac.hcl"} {
		rt := load(t, "-dev", "-config-file", filepath.Join(dir, name))
		if rt.Datacenter != "dc7" || rt.NodeMeta["city"] != "Zürich" {
			t.Errorf("%s: loaded datacenter %q, node_meta %q", name, rt.Datacenter, rt.NodeMeta)
		}
	}
	load(t, "-dev", "-config-file", filepath.Join(dir, "empty.json"))
	for name, want := range map[string]string{
		"latin1.hcl": ":2: invalid HCL: illegal UTF-8", "latin1.json": ":1: invalid JSON: invalid UTF-8",
		"no_mark.hcl": ":1: invalid HCL: unexpected null", "no_mark.json": `:1: invalid JSON: invalid character '\x00'`,
	} {
		path := filepath.Join(dir, name)
		if got := loadError(t, "-dev", "-config-file", path); !strings.HasPrefix(got, path+want) || strings.Count(got, "save the file as UTF-8") != 1 {
			t.Errorf("error is %q", got)
		}
	}
}

// utf16Text returns text in UTF-16 with a byte-order mark, as editors on Windows save "Unicode".
func utf16Text(text string) string {
	data := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(text)) {
		data = binary.LittleEndian.AppendUint16(data, unit)
	}
	return string(data)
}

func TestUnreadableFiles(t *testing.T) {
	dir := t.TempDir()
	missing := filepath.Join(dir, "missing.hcl")
	if got := loadError(t, "-dev", "-config-file", missing); !strings.Contains(got, missing) || !strings.Contains(got, "no such file") {
		t.Errorf("error is %q", got)
	}
	large := filepath.Join(dir, "large.hcl")
	if err := os.WriteFile(large, make([]byte, MaxFileSize+1), 0o644); err != nil {
		t.Fatal(err)
	}
	if got, want := loadError(t, "-dev", "-config-file", large), large+": the file is larger than 8388608 bytes; split it into several files"; got != want {
		t.Errorf("error is %q, want %q", got, want)
	}
}

// TestConfigFail has the cases of Consul's test of that name. The errors must have Consul's exact text.
func TestConfigFail(t *testing.T) {
	dir := t.TempDir()
	tests := map[string]struct {
		line []string
		want string
	}{
		"empty_datacenter": {[]string{"-server", "-bind=10.0.0.1", "-datacenter="}, "datacenter cannot be empty"},
		"extra_argument":   {[]string{"-server", "-bind=10.0.0.1", "-datacenter=foo", "some-other-arg"}, "Unexpected extra arguments: [some-other-arg]"},
		"no_data_dir":      {[]string{"-server", "-bind=10.0.0.1"}, "data_dir cannot be empty: set a directory for the agent's state, or use -dev to keep it in memory"},
		"advertise_any_4":  {[]string{"-server", "-data-dir", dir, "-advertise", "0.0.0.0", "-bind", "10.0.0.1"}, "Advertise address cannot be 0.0.0.0, :: or [::]"},
		"advertise_any_6":  {[]string{"-server", "-data-dir", dir, "-advertise", "::", "-bind", "10.0.0.1"}, "Advertise address cannot be 0.0.0.0, :: or [::]"},
		"advertise_any_b":  {[]string{"-server", "-data-dir", dir, "-advertise", "[::]", "-bind", "10.0.0.1"}, "Advertise address cannot be 0.0.0.0, :: or [::]"},
		"wan_any_4":        {[]string{"-server", "-data-dir", dir, "-advertise-wan", "0.0.0.0", "-bind", "10.0.0.1"}, "Advertise WAN address cannot be 0.0.0.0, :: or [::]"},
		"wan_any_6":        {[]string{"-server", "-data-dir", dir, "-advertise-wan", "::", "-bind", "10.0.0.1"}, "Advertise WAN address cannot be 0.0.0.0, :: or [::]"},
		"wan_any_b":        {[]string{"-server", "-data-dir", dir, "-advertise-wan", "[::]", "-bind", "10.0.0.1"}, "Advertise WAN address cannot be 0.0.0.0, :: or [::]"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			if got := loadError(t, tt.line...); got != tt.want {
				t.Errorf("error is %q, want %q", got, tt.want)
			}
		})
	}
}

// TestSDKConfig loads a configuration that the test server of the official SDK has written.
func TestSDKConfig(t *testing.T) {
	file := []string{"-config-file", "testdata/sdk.json"}
	rt := load(t, file...)
	if !rt.ACL.Enabled || rt.ACL.DefaultPolicy != "deny" || rt.ACL.InitialManagement == "" || rt.ACL.AgentToken == "" {
		t.Errorf("loaded the ACL settings as %+v", rt.ACL)
	}
	if !rt.Server || !rt.Bootstrap || rt.NodeName != "node-11111111" || rt.Ports.DNS != 20001 || rt.AdvertiseAddr != "127.0.0.1" || !rt.SkipLeaveOnInterrupt {
		t.Errorf("loaded as %+v", rt)
	}
	want := []string{
		"Bootstrap mode enabled! Do not enable unless necessary",
	}
	if got := slices.Sorted(slices.Values(warningsOf(t, file...))); !slices.Equal(got, want) {
		t.Errorf("warnings are\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// TestPage loads the command line of the "Run the Agent" page.
func TestPage(t *testing.T) {
	line := []string{"-server", "-bootstrap", "-data-dir", "/tmp/consul"}
	rt := load(t, line...)
	if rt.NodeName != "web1" || rt.Datacenter != "dc1" || rt.AdvertiseAddr != "10.1.10.38" || rt.EncryptKey != "" || !rt.Server || !rt.ElectsItself() {
		t.Errorf("loaded as %+v", rt)
	}
	for name, got := range map[string][]messages.Listener{"127.0.0.1:8400": rt.RPCListeners, "127.0.0.1:8500": rt.HTTPListeners, "127.0.0.1:8600": rt.DNSListeners} {
		if !slices.Equal(got, []messages.Listener{{Network: "tcp", Address: name}}) {
			t.Errorf("listens at %v, want %s", got, name)
		}
	}
	if rt.SkipLeaveOnInterrupt || rt.LeaveOnTerminate {
		t.Error("Ctrl-C must leave, SIGTERM must not")
	}
	a := args(t, line...)
	a.Host.GOMAXPROCS = 1
	_, warnings, _ := Load(a)
	want := []Warning{{Text: "Bootstrap mode enabled! Do not enable unless necessary"}, {Text: "It is highly recommended to set GOMAXPROCS higher than 1"}}
	if !slices.Equal(warnings, want) {
		t.Errorf("warnings are %v, want %v", warnings, want)
	}
}

func TestDev(t *testing.T) {
	rt := load(t, "-dev", "-data-dir", "/var/consul")
	if !rt.Dev || !rt.Server || !rt.ElectsItself() || rt.Bootstrap || rt.DataDir != "" || rt.BindAddr != "127.0.0.1" || rt.AdvertiseAddr != "127.0.0.1" ||
		rt.RaftMultiplier != 1 || rt.LogLevel != "debug" || !rt.EnableDebug || !rt.DisableKeyringFile {
		t.Errorf("loaded as %+v", rt)
	}
	if got, want := warningsOf(t, "-dev", "-data-dir", "/var/consul"), []string{"-data-dir: -dev keeps everything in memory: data_dir is not used"}; !slices.Equal(got, want) {
		t.Errorf("warnings are %q, want %q", got, want)
	}
	if got := warningsOf(t, "-dev"); len(got) > 0 {
		t.Errorf("-dev alone warns: %q", got)
	}
}

// TestEveryKeyTogether loads a file with every key of the table, except those of Consul Enterprise.
func TestEveryKeyTogether(t *testing.T) {
	rt := load(t, "-config-file", "testdata/full.hcl")
	for _, k := range Keys() {
		if !k.Is(Enterprise) && !strings.HasPrefix(rt.Origin(k.Path), "testdata/full.hcl:") {
			t.Errorf("full.hcl does not set %s", k.Path)
		}
	}
	if want := []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("fd00::/8")}; !slices.Equal(rt.WriteNetworks, want) {
		t.Errorf("may write: %v, want %v", rt.WriteNetworks, want)
	}
}

// TestFreeForm merges keys whose values may have any structure.
func TestFreeForm(t *testing.T) {
	rt := load(t, "-dev",
		"-hcl", `watches = [{ type = "key" key = "k" args = "b" }] connect { ca_config { a = 1 b = { c = 2.5 } } } ui_config { metrics_proxy { add_headers { name = "x" value = "1" } add_headers { name = "y" value = "2" } } }`,
		"-hcl", `{"watches": [{"type": "services", "args": ["a"]}], "connect": {"ca_config": {"a": true}}}`)
	for path, want := range map[string]any{
		"watches":                             []map[string]any{{"type": "key", "key": "k", "args": "b"}, {"type": "services", "args": []any{"a"}}},
		"connect.ca_config":                   map[string]any{"a": true, "b": map[string]any{"c": 2.5}},
		"ui_config.metrics_proxy.add_headers": []map[string]any{{"name": "x", "value": "1"}, {"name": "y", "value": "2"}},
	} {
		if got := rt.Value(path); !equal(got, want) {
			t.Errorf("%s is %v, want %v", path, got, want)
		}
	}
}

// TestThisHost resolves a configuration with the facts of the real machine.
func TestThisHost(t *testing.T) {
	a := args(t, "-dev", "-hcl", `client_addr = "{{ GetAllInterfaces | include \"flags\" \"loopback\" | include \"type\" \"IPv4\" | join \"address\" \" \" }}"`)
	a.Host = ThisHost()
	rt, _, err := Load(a)
	if err != nil {
		t.Fatal(err)
	}
	if rt.NodeName == "" || rt.ClientAddr != "127.0.0.1" {
		t.Errorf("node_name is %q, client_addr %q", rt.NodeName, rt.ClientAddr)
	}
	all, err := a.Host.Locals()
	if !slices.ContainsFunc(all, func(l address.Local) bool { return l.Loopback && l.Addr.IsLoopback() }) {
		t.Errorf("no loopback interface in %v: %v", all, err)
	}
}

func TestMistakeInAMergedList(t *testing.T) {
	dir := write(t, map[string]string{
		"a.hcl": `config_entries { bootstrap { kind = "service-defaults" } }`,
		"b.hcl": `config_entries { bootstrap { kind = "service-defaults" name = "web" } }`,
	})
	const hint = "also check the earlier ones"
	if got := loadError(t, "-dev", "-config-dir", dir); !strings.Contains(got, hint) {
		t.Errorf("with two files: %s", got)
	}
	if got := loadError(t, "-dev", "-config-file", filepath.Join(dir, "a.hcl")); strings.Contains(got, hint) {
		t.Errorf("with one file: %s", got)
	}
	dir = write(t, map[string]string{"a.hcl": `retry_join = ["provider=foo"]`, "b.hcl": `retry_join = []`})
	if got := loadError(t, "-dev", "-config-dir", dir); !strings.Contains(got, hint) {
		t.Errorf("with a join list: %s", got)
	}
}
