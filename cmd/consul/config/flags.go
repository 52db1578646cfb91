package config

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
)

// agentFlags lists the key that each flag sets, and its help text. A flag accepts the same values as its key. Flags for lists and maps may repeat.
var agentFlags = []struct{ flag, key, help string }{
	{"advertise", "advertise_addr", "`ADDR` to advertise to other agents (default the -bind address, or a private address of this host)"},
	{"advertise-wan", "advertise_addr_wan", "`ADDR` to advertise to other datacenters (default the -advertise address)"},
	{"allow-write-http-from", "http_config.allow_write_http_from", "allow HTTP writes only from the network `CIDR` (default all networks)"},
	{"alt-domain", "alt_domain", "additional DNS `DOMAIN` to serve"},
	{"auto-reload-config", "auto_reload_config", "reload when a configuration or certificate file changes"},
	{"await-restore", "await_restore", "make a new cluster reject requests until a snapshot is restored"},
	{"bind", "bind_addr", "`ADDR` to bind for gossip and server RPC; can be an interface name or a go-sockaddr template"},
	{"bootstrap", "bootstrap", "let this server elect itself leader; use it only on a datacenter's first server"},
	{"bootstrap-expect", "bootstrap_expect", "wait for `N` servers before electing the first leader"},
	{"check_output_max_size", "check_output_max_size", "keep up to `BYTES` of each check's output"},
	{"client", "client_addr", "space-separated `ADDRESSES` to bind for DNS, HTTP, gRPC and CLI RPC; can be interface names, templates or unix:// paths"},
	{"data-dir", "data_dir", "store the agent's state in `DIR`; required except with -dev"},
	{"datacenter", "datacenter", "`NAME` of the agent's datacenter"},
	{"dc", "datacenter", "same as -datacenter=`NAME`"},
	{"default-query-time", "default_query_time", "how long a blocking query waits if it sets no wait `DURATION`"},
	{"disable-host-node-id", "disable_host_node_id", "generate a random node ID instead of deriving it from the host"},
	{"disable-keyring-file", "disable_keyring_file", "do not save the gossip keyring to disk"},
	{"dns-port", "ports.dns", "DNS `PORT`, for UDP and TCP"},
	{"domain", "domain", "DNS `DOMAIN` to serve"},
	{"enable-local-script-checks", "enable_local_script_checks", "allow script checks in configuration files"},
	{"enable-script-checks", "enable_script_checks", "allow script checks in configuration files and through the HTTP API"},
	{"encrypt", "encrypt", "gossip encryption `KEY`: 16, 24 or 32 bytes in base64"},
	{"grpc-port", "ports.grpc", "plaintext gRPC `PORT`, which service mesh proxies use; 8502 with -dev, and -1 disables it"},
	{"grpc-tls-port", "ports.grpc_tls", "gRPC `PORT` with TLS (default 8503 on servers, disabled on client agents)"},
	{"http-port", "ports.http", "HTTP API `PORT`"},
	{"https-port", "ports.https", "HTTPS API `PORT`; -1 disables it"},
	{"join", "start_join", "`ADDR` of an agent to join at startup"},
	{"join-token-file", "join_token_file", "join a secure cluster with the token in `FILE`; implies -secure"},
	{"join-wan", "start_join_wan", "`ADDR` of a server in another datacenter to join at startup"},
	{"log-file", "log_file", "also log to `FILE`"},
	{"log-json", "log_json", "log in JSON format"},
	{"log-level", "log_level", "minimum log `LEVEL`: trace, debug, info, warn or err"},
	{"log-rotate-bytes", "log_rotate_bytes", "rotate the log file at a size of `BYTES`; 0 means no limit"},
	{"log-rotate-duration", "log_rotate_duration", "rotate the log file every `DURATION`"},
	{"log-rotate-max-files", "log_rotate_max_files", "keep `N` old log files; 0 keeps all, -1 keeps none"},
	{"max-query-time", "max_query_time", "maximum `DURATION` of a blocking query"},
	{"node", "node_name", "`NAME` of the node, unique in the datacenter (default the host name)"},
	{"node-id", "node_id", "`UUID` of the node (default generated, and saved in the data directory)"},
	{"node-meta", "node_meta", "add the node metadata `KEY:VALUE`"},
	{"non-voting-server", "read_replica", "same as -read-replica; deprecated"},
	{"pid-file", "pid_file", "write the process ID to `FILE`"},
	{"primary-gateway", "primary_gateways", "`ADDR` of a mesh gateway through which to first reach the primary datacenter"},
	{"protocol", "protocol", "agent protocol `VERSION`: 2 or 3"},
	{"raft-protocol", "raft_protocol", "Raft protocol `VERSION`; only 3 is supported"},
	{"read-replica", "read_replica", "run as a server that replicates the log and serves reads, but never votes"},
	{"recursor", "recursors", "`HOST[:PORT]` of an upstream DNS server, for names outside the Consul domain"},
	{"rejoin", "rejoin_after_leave", "rejoin the known members at startup, even after a graceful leave"},
	{"retry-interval", "retry_interval", "wait `DURATION` between -retry-join attempts"},
	{"retry-interval-wan", "retry_interval_wan", "wait `DURATION` between -retry-join-wan attempts"},
	{"retry-join", "retry_join", "`ADDR` of an agent to join, retrying until one responds"},
	{"retry-join-wan", "retry_join_wan", "`ADDR` of a server in another datacenter to join, retrying until one responds"},
	{"retry-max", "retry_max", "give up after `N` -retry-join attempts; 0 retries forever"},
	{"retry-max-wan", "retry_max_wan", "give up after `N` -retry-join-wan attempts; 0 retries forever"},
	{"rpc-port", "ports.rpc", "`PORT` of the Consul 0.x CLI RPC; unless set explicitly, it has the same restrictions as plain HTTP"},
	{"secure", "secure", "enable TLS, gossip encryption and ACLs, with credentials that the cluster issues and renews"},
	{"segment", "segment", "`NAME` of the agent's network segment"},
	{"serf-lan-allowed-cidrs", "serf_lan_allowed_cidrs", "accept LAN members only from the network `CIDR` (default all networks)"},
	{"serf-lan-bind", "serf_lan", "`ADDR` to bind for LAN gossip (default the -bind address)"},
	{"serf-lan-port", "ports.serf_lan", "LAN gossip `PORT`, for UDP and TCP"},
	{"serf-wan-allowed-cidrs", "serf_wan_allowed_cidrs", "accept WAN members only from the network `CIDR` (default all networks)"},
	{"serf-wan-bind", "serf_wan", "`ADDR` to bind for WAN gossip (default the -bind address)"},
	{"serf-wan-port", "ports.serf_wan", "WAN gossip `PORT` of a server, for UDP and TCP; -1 disables the WAN pool"},
	{"server", "server", "run as a server, which stores the datacenter's state and takes part in Raft"},
	{"server-port", "ports.server", "`PORT` for server RPC and Raft"},
	{"syslog", "enable_syslog", "also log to syslog"},
	{"ui", "ui_config.enabled", "serve the web interface"},
	{"ui-content-path", "ui_config.content_path", "URL `PATH` of the web interface"},
	{"ui-dir", "ui_config.dir", "serve the files in `DIR` instead of the built-in web interface"},
}

// FlagValues has the values of the flags. It is filled when the flag set given to [Flags] is parsed.
type FlagValues struct {
	Dev    bool     // -dev
	Paths  []string // -config-file and -config-dir, in the order given
	Format string   // -config-format: "", "json" or "hcl"
	HCL    []string // -hcl, in the order given

	ServiceDirs []string // -service-dir, in the order given
	Local       Local    // set by the caller, in a container

	fs    *flag.FlagSet
	set   settings          // the keys that were set by flags
	pipes map[string][]byte // the content of files that can be read only once, by path

	services    map[string]settings // the services of each file of a service directory that the last Load has found
	serviceDirs []string            // service_dirs, which only a restart changes; nil: before the first Load
	logJSON     bool                // log_json in the sources that the last Load could read
}

// Clone returns a copy that [Load] can update without affecting v.
func (v *FlagValues) Clone() *FlagValues {
	c := *v
	c.pipes = maps.Clone(v.pipes) // Load replaces the other fields as a whole
	return &c
}

// LogJSON reports whether the last [Load] found log_json set, even if it failed.
func (v *FlagValues) LogJSON() bool { return v.logJSON }

// Flags defines the flags of `consul agent` on fs. Parse fs, then pass the result to [Load].
func Flags(fs *flag.FlagSet) *FlagValues {
	v := &FlagValues{fs: fs, set: settings{}, pipes: map[string][]byte{}}
	fs.BoolVar(&v.Dev, "dev", false, "run an in-memory server for development, reachable only from this host")
	path := func(s string) error { v.Paths = append(v.Paths, s); return nil }
	fs.Func("config-file", "load the configuration `FILE` (JSON or HCL); can be repeated", path)
	fs.Func("config-dir", "load the configuration files in `DIR`; can be repeated", path)
	fs.Func("service-dir", "load the service definitions in `DIR`, skipping invalid files; can be repeated", v.addServiceDir)
	fs.Func("config-format", "parse every configuration file as `FORMAT` (json or hcl), regardless of its extension", v.setFormat)
	fs.Func("hcl", "configuration `FRAGMENT` that overrides files and flags; can be repeated", func(s string) error { v.HCL = append(v.HCL, s); return nil })
	fs.Func("rpc-addr", "`ADDR` of the CLI RPC listener: IP:PORT, IP or unix://PATH", v.setRPCAddr)
	for _, f := range agentFlags {
		k := mustKey(f.key)
		fs.Var(&keyFlag{name: f.flag, key: k, values: v}, f.flag, usage(f.help, k))
	}
	return v
}

// usage completes a flag's help text with the key's default.
func usage(help string, k *Key) string {
	switch {
	case k.Kind == Texts || k.Kind == TextMap:
		return help + "; can be repeated"
	case k.Kind != Bool && k.Default != "" && k.Default != "0":
		return help + " (default " + k.Default + ")"
	}
	return help
}

func (v *FlagValues) addServiceDir(path string) error {
	v.ServiceDirs = append(v.ServiceDirs, path)
	return nil
}

func (v *FlagValues) setFormat(s string) error {
	if s != formatJSON && s != formatHCL {
		return fmt.Errorf("must be %s or %s", formatJSON, formatHCL)
	}
	v.Format = s
	return nil
}

// setRPCAddr parses -rpc-addr of Consul 0.x, which sets address and port together.
func (v *FlagValues) setRPCAddr(s string) error {
	const name = "rpc-addr"
	if host, port, err := net.SplitHostPort(s); err == nil && !strings.HasPrefix(s, unixScheme) {
		if n, err := strconv.Atoi(port); err != nil {
			return fmt.Errorf("%q is not a port", port)
		} else if n == 0 { // in an address, 0 often means any free port
			return badPort(n)
		}
		if err := v.put(name, mustKey("ports.rpc"), port); err != nil {
			return err
		}
		if s = host; s == "" {
			return nil // ":8401" sets only the port
		}
	}
	return v.put(name, mustKey("addresses.rpc"), s)
}

func (v *FlagValues) put(name string, k *Key, text string) error {
	value, err := k.info().text(text)
	if errors.Is(err, errMismatch) {
		return fmt.Errorf("want %s", k.Kind.info().want)
	}
	if err != nil {
		return err
	}
	v.set.put(setting{key: k, value: value, origin: origin{source: "-" + name}})
	return nil
}

// lists returns the settings whose values are lists. They are merged before the files, so that the items from flags come
// first. withoutLists returns the other settings. They are merged after the files, and so override them.
func (v *FlagValues) lists() settings        { return v.filter(true) }
func (v *FlagValues) withoutLists() settings { return v.filter(false) }

func (v *FlagValues) filter(lists bool) settings {
	some := maps.Clone(v.set)
	maps.DeleteFunc(some, func(_ string, s setting) bool { return (s.key.Kind == Texts) != lists })
	return some
}

// extraArgs returns the arguments after the flags.
func (v *FlagValues) extraArgs() []string { return slices.Clone(v.fs.Args()) }

// keyFlag is a flag that sets a key.
type keyFlag struct {
	name   string
	key    *Key
	values *FlagValues
}

// Set implements flag.Value.
func (f *keyFlag) Set(s string) error { return f.values.put(f.name, f.key, s) }

// String implements flag.Value. It returns "", so that the flag package prints no default: usage has it.
func (f *keyFlag) String() string { return "" }

// IsBoolFlag makes -server mean -server=true.
func (f *keyFlag) IsBoolFlag() bool { return f.key != nil && f.key.Kind == Bool }
