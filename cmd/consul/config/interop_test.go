package config

import (
	"errors"
	"flag"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

var consulBinary = flag.String("consul-binary", "", "HashiCorp Consul 1.16, for TestInteropBoundaryValues")

// boundaryValues lists the values, in HCL, that are tried for each kind of key: negative, zero, empty and huge.
var boundaryValues = map[Kind][]string{
	Bool:      {"true", "false"},
	Int:       {"-1", "0", "2000000000"},
	Count:     {"-1", "0", "2000000000"},
	Port:      {"-1", "0", "2000000000"},
	Number:    {"-1", "0", "2000000000"},
	Duration:  {`"-1s"`, `"0s"`, `""`, `"876000h"`},
	Durations: {"{}", `{ web = "-1s" }`, `{ web = "0s" }`},
	Text:      {`""`},
	CommaList: {`""`},
	Secret:    {`""`},
	Texts:     {"[]", `[""]`},
	TextMap:   {"{}", `{ a = "" }`},
	Object:    {"{}"},
	Objects:   {"[]"},
}

// boundaryCase is a key with one of the boundaryValues.
type boundaryCase struct{ path, value string }

func (c boundaryCase) String() string { return c.path + " = " + c.value }

func (c boundaryCase) hcl() string {
	names := splitPath(c.path)
	return strings.Join(names, " { ") + " = " + c.value + strings.Repeat(" }", len(names)-1) + "\n"
}

// boundaryBase is the configuration to which each case is added.
const boundaryBase = `server = true  data_dir = "/nonexistent/consul"  bind_addr = "127.0.0.1"`

// stricter lists the cases that pass Consul's validation but not ours, with the reason.
var stricter = map[string]string{
	`acl.down_policy = ""`:           "Consul fails at startup",
	`log_level = ""`:                 "Consul fails at startup",
	`protocol = 2000000000`:          "Consul fails at startup",
	`raft_snapshot_interval = "-1s"`: "Consul fails at startup",

	`acl.enabled = true`:   "a server also needs acl.default_policy; Consul would allow everything",
	`audit.enabled = true`: "the community edition ignores the key; here an audit log without a sink would silently be missing",
	`data_dir = ""`:        "HashiCorp's builds reject it; some forks default to /data",
	`domain = ""`:          "the agent would be authoritative for the root zone",

	`ae_interval = ""`:                             "not a duration; the key is internal to Consul",
	`check_deregister_interval_min = ""`:           "not a duration; the key is internal to Consul",
	`check_reap_interval = ""`:                     "not a duration; the key is internal to Consul",
	`connect.test_ca_leaf_root_change_spread = ""`: "not a duration; the key is internal to Consul",
	`sync_coordinate_interval_min = ""`:            "not a duration; the key is internal to Consul",
}

// rejectedBoundaryCases returns the cases that Load rejects, and the number of all cases.
func rejectedBoundaryCases(t *testing.T) (rejected []boundaryCase, total int) {
	t.Helper()
	for _, k := range table {
		for _, value := range boundaryValues[k.Kind] {
			total++
			c := boundaryCase{k.Path, value}
			if _, _, err := Load(args(t, "-hcl", boundaryBase, "-hcl", c.hcl())); err != nil {
				rejected = append(rejected, c)
			}
		}
	}
	return rejected, total
}

// consulValidator runs `consul validate` of HashiCorp Consul, which opens no sockets.
type consulValidator struct {
	t      *testing.T
	starts int
}

// accepted returns the cases that Consul accepts. Their keys must differ. It validates them together; after a failure it drops the cases
// that the error names, or else splits the batch.
func (v *consulValidator) accepted(cases []boundaryCase) []boundaryCase {
	if len(cases) == 0 {
		return nil
	}
	output, ok := v.validate(cases)
	switch rest := slices.DeleteFunc(slices.Clone(cases), func(c boundaryCase) bool { return namesKey(output, c.path) }); {
	case ok:
		return cases
	case len(cases) == 1:
		return nil
	case len(rest) < len(cases):
		return v.accepted(rest)
	}
	return slices.Concat(v.accepted(cases[:len(cases)/2]), v.accepted(cases[len(cases)/2:]))
}

// namesKey reports whether an error contains a key's full name as a word.
func namesKey(output, path string) bool {
	return slices.Contains(strings.FieldsFunc(output, func(c rune) bool { return strings.ContainsRune(" \n\t:'\"[]", c) }), path)
}

// validate returns Consul's error, without the warnings before it.
func (v *consulValidator) validate(cases []boundaryCase) (output string, ok bool) {
	files := map[string]string{"0.hcl": boundaryBase}
	for _, c := range cases {
		files[c.path+".hcl"] = c.hcl()
	}
	v.starts++
	out, err := exec.Command(*consulBinary, "validate", write(v.t, files)).CombinedOutput()
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited {
		v.t.Fatal(err)
	}
	_, output, _ = strings.Cut(string(out), "Config validation failed")
	return output, err == nil
}

// TestInteropBoundaryValues checks that every boundary value that HashiCorp Consul starts with is accepted.
func TestInteropBoundaryValues(t *testing.T) {
	if *consulBinary == "" {
		t.Skip("needs HashiCorp Consul: make interop ARGS='-consul-binary PATH'")
	}
	consul := &consulValidator{t: t}
	if output, ok := consul.validate(nil); !ok {
		t.Fatalf("Consul rejects the base configuration%s", output)
	}
	rejected, total := rejectedBoundaryCases(t)
	batches := map[string][]boundaryCase{}
	for _, c := range rejected {
		batches[c.value] = append(batches[c.value], c)
	}
	var differ []string
	for _, value := range sortedKeys(batches) {
		for _, c := range consul.accepted(batches[value]) {
			differ = append(differ, c.String())
			if stricter[c.String()] == "" {
				t.Errorf("Consul accepts %s, but Load rejects it", c)
			}
		}
	}
	for _, c := range sortedKeys(stricter) {
		if !slices.Contains(differ, c) && !strings.HasPrefix(c, "data_dir") {
			t.Errorf("%s is listed as a difference, but is not one", c)
		}
	}
	t.Logf("%d cases, %d rejected here, %d of them valid for Consul; %d Consul processes", total, len(rejected), len(differ), consul.starts)
}
