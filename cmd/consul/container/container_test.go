package container

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/cli"

	"github.com/hashicorp/go-sockaddr/template"
)

func TestArgs(t *testing.T) {
	for name, test := range map[string]struct{ args, env, want string }{
		"server":           {"agent -server", "CONSUL_CONTAINER=1", "agent -data-dir=/consul/data -config-dir=/consul/config -server"},
		"own_folders":      {"agent --data-dir /d -config-dir=/c", "CONSUL_CONTAINER=1 CONSUL_CONFIG_DIR=/i", "agent -config-dir=/i --data-dir /d -config-dir=/c"},
		"development":      {"agent -dev", "CONSUL_CONTAINER=1", "agent -config-dir=/consul/config -dev"},
		"other_command":    {"members -data-dir", "CONSUL_CONTAINER=1", "members -data-dir"},
		"no_command":       {"", "CONSUL_CONTAINER=1", ""},
		"not_in_container": {"agent -server", "CONSUL_LOCAL_CONFIG={}", "agent -server"},
		"flag_alone":       {"-version", "CONSUL_CONTAINER=1", "-version"},
		"named":            {"consul agent -server", "CONSUL_CONTAINER=1", "agent -data-dir=/consul/data -config-dir=/consul/config -server"},
		"named_by_path":    {"/bin/consul members", "CONSUL_CONTAINER=1", "members"},
		"named_alone":      {"consul", "CONSUL_CONTAINER=1", ""},
		"named_with_files": {"consul agent -config-file=/etc/c.hcl", "CONSUL_CONTAINER=1", "agent -config-file=/etc/c.hcl"},
		"named_on_machine": {"consul agent", "", "consul agent"},
		"folders":          {"agent", "CONSUL_CONTAINER=1 CONSUL_DATA_DIR=/d CONSUL_CONFIG_DIR=/c", "agent -data-dir=/d -config-dir=/c"},
		"flags_in_variables": {"agent -dev", "CONSUL_CONTAINER=1 CONSUL_BIND=-bind=10.0.0.1 CONSUL_BIND_INTERFACE=eth0 CONSUL_CLIENT=-client=0.0.0.0",
			"agent -config-dir=/consul/config -bind=10.0.0.1 -client=0.0.0.0 -dev"},
		"entry_point":          {"docker-entrypoint.sh agent -server", "CONSUL_CONTAINER=1", "agent -data-dir=/consul/data -config-dir=/consul/config -server"},
		"entry_point_and_name": {"/usr/local/bin/docker-entrypoint.sh consul members", "CONSUL_CONTAINER=1", "members"},
		"other_program":        {"sh -c env", "CONSUL_CONTAINER=1", "sh -c env"},
		"version":              {"version", "CONSUL_CONTAINER=1 CONSUL_LOCAL_CONFIG={}", "version"},
		"interfaces": {"agent -dev", "CONSUL_CONTAINER=1 CONSUL_BIND_INTERFACE=eth0 CONSUL_CLIENT_INTERFACE=lo",
			"agent -config-dir=/consul/config -bind=" + fmt.Sprintf(addressOfInterface, "eth0") + " -client=" + fmt.Sprintf(addressOfInterface, "lo") + " -dev"},
	} {
		t.Run(name, func(t *testing.T) {
			env := map[string]string{}
			for _, v := range strings.Fields(test.env) {
				key, value, _ := strings.Cut(v, "=")
				env[key] = value
			}
			got := Args(strings.Fields(test.args), func(name string) string { return env[name] })
			if got := strings.Join(got, " "); got != test.want {
				t.Errorf("got  %s\nwant %s", got, test.want)
			}
		})
	}
}

// TestAddressOfInterface checks the template for an interface that every machine has.
func TestAddressOfInterface(t *testing.T) {
	interfaces, err := net.Interfaces()
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(interfaces, func(i net.Interface) bool { return i.Flags&net.FlagLoopback != 0 })
	got, err := template.Parse(fmt.Sprintf(addressOfInterface, interfaces[i].Name))
	if err != nil || got != "127.0.0.1" {
		t.Errorf("got %q, %v", got, err)
	}
	if got, err := template.Parse(fmt.Sprintf(addressOfInterface, "none")); got != "" {
		t.Errorf("an interface that does not exist has the address %q, %v", got, err)
	}
}

func TestIsOtherProgram(t *testing.T) {
	known := cli.Table{"agent": nil, "kv": nil, "kv get": nil, "tls": nil}
	for args, want := range map[string]bool{"": false, "agent": false, "kv get a": false, "tls": false, "-v": false, "partition list": false, "sh -c env": true, "/bin/ls": true} {
		if got := isOtherProgram(strings.Fields(args), known.Knows); got != want {
			t.Errorf("%q: got %t", args, got)
		}
	}
}

func TestContainerUser(t *testing.T) {
	for name, test := range map[string]struct {
		args, env string
		dataOwner int
		want      string
	}{
		"default":               {"agent", "", 0, "100:1000 if possible"},
		"no_folder":             {"agent", "", -1, "100:1000 if possible"},
		"folder_of_consul":      {"agent -server", "", 100, "100:1000"},
		"folder_of_another":     {"agent", "", 1000, "100:1000 if possible"},
		"user":                  {"agent", "CONSUL_UID=1234", 0, "1234:1000"},
		"group":                 {"agent", "CONSUL_GID=4321", 0, "100:4321"},
		"user_and_group":        {"agent", "CONSUL_UID=1234 CONSUL_GID=4321", 100, "1234:4321"},
		"user_is_root":          {"agent", "CONSUL_UID=0", 100, "root"},
		"off":                   {"agent", "CONSUL_UID=1234 CONSUL_DISABLE_PERM_MGMT=", 100, "root"},
		"other_command":         {"members", "CONSUL_UID=1234", 100, "root"},
		"no_number":             {"agent", "CONSUL_UID=consul", 0, `CONSUL_UID is "consul", but must be a number, such as 100`},
		"negative":              {"agent", "CONSUL_GID=-1", 0, `CONSUL_GID is "-1", but must be a number, such as 1000`},
		"privileged_ports_only": {"agent", "CONSUL_ALLOW_PRIVILEGED_PORTS=", 0, "100:1000 if possible"},
	} {
		t.Run(name, func(t *testing.T) {
			env := map[string]string{}
			for _, v := range strings.Fields(test.env) {
				key, value, _ := strings.Cut(v, "=")
				env[key] = value
			}
			u, err := containerUser(strings.Fields(test.args), func(name string) (string, bool) { value, ok := env[name]; return value, ok }, test.dataOwner)
			got := "root"
			if err != nil {
				got = err.Error()
			} else if u.uid != 0 {
				got = fmt.Sprintf("%d:%d", u.uid, u.gid) + map[bool]string{false: " if possible"}[u.required]
			}
			if got != test.want {
				t.Errorf("got %s, want %s", got, test.want)
			}
		})
	}
}
