package config

import (
	"bytes"
	"flag"
	"io"
	"strings"
	"testing"
)

// TestFlags checks the list of flags: those of Consul 1.19, those of the "Run the Agent" page, and our own.
func TestFlags(t *testing.T) {
	consul := `advertise advertise-wan bind server-port bootstrap bootstrap-expect client check_output_max_size config-dir config-file config-format
		data-dir datacenter default-query-time dev disable-host-node-id disable-keyring-file dns-port domain alt-domain enable-script-checks
		enable-local-script-checks allow-write-http-from encrypt grpc-port grpc-tls-port http-port https-port join join-wan log-level log-json log-file
		log-rotate-bytes log-rotate-duration log-rotate-max-files max-query-time node node-id node-meta pid-file protocol raft-protocol recursor
		primary-gateway rejoin auto-reload-config retry-interval retry-interval-wan retry-join retry-join-wan retry-max retry-max-wan
		serf-lan-allowed-cidrs serf-wan-allowed-cidrs serf-lan-bind serf-lan-port segment serf-wan-bind serf-wan-port server syslog ui ui-content-path
		ui-dir hcl read-replica non-voting-server`
	page := `dc rpc-addr rpc-port`
	own := `service-dir secure join-token-file await-restore`
	fs := flag.NewFlagSet("agent", flag.ContinueOnError)
	Flags(fs)
	want := map[string]bool{}
	for _, name := range strings.Fields(consul + " " + page + " " + own) {
		if want[name] = true; fs.Lookup(name) == nil {
			t.Errorf("there is no flag -%s", name)
		}
	}
	fs.VisitAll(func(f *flag.Flag) {
		if !want[f.Name] {
			t.Errorf("flag -%s is not on the list", f.Name)
		}
		if f.Usage == "" {
			t.Errorf("flag -%s has no usage", f.Name)
		}
	})
}

func TestFlagMistakes(t *testing.T) {
	tests := map[string]struct{ arg, want string }{
		"number":   {"-http-port=x", `invalid value "x" for flag -http-port: want a port number`},
		"port":     {"-http-port=70000", `invalid value "70000" for flag -http-port: cannot be 70000. Must be a port from 1 to 65535, or -1 to disable it`},
		"bool":     {"-server=perhaps", `invalid boolean value "perhaps" for -server: want true or false`},
		"duration": {"-retry-interval=1", `invalid value "1" for flag -retry-interval: want a duration such as "10s"`},
		"format":   {"-config-format=yaml", `invalid value "yaml" for flag -config-format: must be json or hcl`},
		"rpc_addr": {"-rpc-addr=a:b", `invalid value "a:b" for flag -rpc-addr: "b" is not a port`},
		"rpc_port": {"-rpc-addr=127.0.0.1:0", `invalid value "127.0.0.1:0" for flag -rpc-addr: cannot be 0. Must be a port from 1 to 65535, or -1 to disable it`},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			fs := flag.NewFlagSet("agent", flag.ContinueOnError)
			fs.SetOutput(io.Discard)
			Flags(fs)
			if err := fs.Parse([]string{tt.arg}); err == nil || err.Error() != tt.want {
				t.Errorf("error is %v, want %s", err, tt.want)
			}
		})
	}
}

// TestFlagForms parses flags in all forms that the command line allows.
func TestFlagForms(t *testing.T) {
	rt := load(t, "-dev", "--dc", "east", "-retry-join=a", "-retry-join", "b", "-node-meta", "a:b:c", "-node-meta", "d:", "-rejoin", "-bootstrap=false", "-retry-max", "3", "-retry-max", "4")
	if rt.Datacenter != "east" || !equal(rt.RetryJoin, []string{"a", "b"}) || !equal(rt.NodeMeta, map[string]string{"a": "b:c", "d": ""}) || !rt.RejoinAfterLeave || rt.LAN.RetryMax != 4 {
		t.Errorf("parsed as %+v", rt)
	}
}

func TestUsage(t *testing.T) {
	fs := flag.NewFlagSet("agent", flag.ContinueOnError)
	var out bytes.Buffer
	fs.SetOutput(&out)
	Flags(fs)
	fs.PrintDefaults()
	for _, want := range []string{
		"  -server\n    \trun as a server, which stores the datacenter's state and takes part in Raft\n",
		"  -http-port PORT\n    \tHTTP API PORT (default 8500)\n",
		"  -retry-join ADDR\n    \tADDR of an agent to join, retrying until one responds; can be repeated\n",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("usage lacks %q", want)
		}
	}
}
