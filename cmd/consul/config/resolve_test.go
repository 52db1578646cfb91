package config

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/address"
	"github.com/actor-consul/consul/messages"
)

// client and server return the shortest valid command line of each, with more arguments.
func client(more ...string) []string {
	return append([]string{"-data-dir", "/tmp/consul", "-bind", "10.1.10.38"}, more...)
}
func server(more ...string) []string { return client(append([]string{"-server"}, more...)...) }

// TestRefused checks the whole errors for configurations that can be decoded but not resolved.
func TestRefused(t *testing.T) {
	short := base64.StdEncoding.EncodeToString([]byte("short"))
	tests := map[string]struct {
		line []string
		want string
	}{
		"datacenter":         {client("-datacenter", "my dc"), `-datacenter: datacenter cannot be "my dc". Please use only [a-z0-9-_]`},
		"primary_datacenter": {client("-hcl", `primary_datacenter = "a.b"`), `-hcl:1: primary_datacenter cannot be "a.b". Please use only [a-z0-9-_]`},
		"node_name":          {client("-node", " "), `-node: node_name cannot be empty`},
		"node_id":            {client("-node-id", "7"), `-node-id: node_id cannot be "7". Must be a UUID, as in 0b6c9d3e-54a0-4b9d-8e0f-0f8d8f3c2a11`},
		"meta_key":           {client("-node-meta", "a b:c"), `-node-meta: node_meta has key "a b". Keys must be 1 to 128 letters, digits, dashes and underscores`},
		"meta_reserved":      {client("-node-meta", "consul-x:c"), `-node-meta: node_meta has key "consul-x". Keys that start with "consul-" are reserved`},
		"meta_pairs":         {client(slices.Collect(manyPairs)...), `-node-meta: node_meta has 65 pairs, more than 64`},
		"meta_value":         {client("-node-meta", "a:"+strings.Repeat("x", 513)), `-node-meta: node_meta has a value of 513 bytes for key "a", more than 512`},

		"bootstrap_client": {client("-bootstrap"), `'bootstrap = true' requires 'server = true'`},
		"bootstrap_twice":  {server("-bootstrap", "-bootstrap-expect", "3"), `'bootstrap_expect > 0' and 'bootstrap = true' are mutually exclusive`},
		"expect_client":    {client("-bootstrap-expect", "3"), `'bootstrap_expect > 0' requires 'server = true'`},
		"expect_negative":  {server("-bootstrap-expect", "-1"), `-bootstrap-expect: bootstrap_expect cannot be -1. Must be greater than or equal to zero`},
		"expect_dev":       {[]string{"-dev", "-bootstrap-expect", "3"}, `'bootstrap_expect > 0' not allowed in dev mode`},

		"bind_text":        {client("-bind", "web1"), `-bind: bind_addr cannot be "web1". Must be an IP address, or the name of an interface that has an address: eth0, eth1`},
		"bind_empty":       {client("-bind", ""), `-bind: bind_addr cannot be empty`},
		"bind_several":     {client("-bind", "{{ GetAllPrivate }}"), `-bind: bind_addr cannot be several addresses (10.1.10.38, 172.17.0.1). Must be one`},
		"bind_no_template": {client("-bind", "{{ Foo }}"), `-bind: bind_addr has an invalid template: no such function`},
		"bind_no_result":   {client("-bind", "{{ GetNothing }}"), `-bind: bind_addr has a template that matches no address on this host: {{ GetNothing }}`},
		"advertise_family": {client("-hcl", `advertise_addr_ipv4 = "::1"`), `-hcl:1: advertise_addr_ipv4 cannot be ::1, which is in the wrong address family`},
		"serf_lan":         {client("-serf-lan-bind", "x"), `-serf-lan-bind: serf_lan cannot be "x". Must be an IP address, or the name of an interface that has an address: eth0, eth1`},
		"client_empty":     {client("-client", " "), `-client: client_addr cannot be empty`},
		"client_name":      {client("-client", "localhost"), `-client: client_addr has "localhost". Must be IP addresses or unix:// paths, or the name of an interface that has an address: eth0, eth1`},
		"dns_socket":       {client("-hcl", `addresses { dns = "unix:///a" }`), `-hcl:1: addresses.dns cannot be the unix socket /a. Must be IP addresses`},
		"client_socket":    {client("-client", "127.0.0.1 unix:///a"), `-client: client_addr has the unix socket /a, which DNS cannot use. Also set addresses.dns to an IP address`},
		"socket_without":   {client("-hcl", `addresses { http = "unix://" }`), `-hcl:1: addresses.http has "unix://", which has no socket path`},
		"no_serf":          {client("-serf-lan-port", "-1"), `-serf-lan-port: ports.serf_lan cannot be disabled: every agent needs LAN gossip`},
		"no_server_port":   {client("-server-port", "-1"), `-server-port: ports.server cannot be disabled: agents need it to reach the servers`},

		"same_ports":           {client("-http-port", "8600"), `-http-port: ports.dns and ports.http are both 8600 on 127.0.0.1. Change one of the ports, or set it to -1 to disable it`},
		"same_ports_any":       {client("-client", "0.0.0.0", "-http-port", "8301"), `-http-port: ports.serf_lan and ports.http are both 8301 on 10.1.10.38. Change one of the ports, or set it to -1 to disable it`},
		"same_ports_rpc":       {client("-rpc-addr", "127.0.0.1:8500"), `-rpc-addr: ports.http and ports.rpc are both 8500 on 127.0.0.1. Change one of the ports, or set it to -1 to disable it`},
		"same_ports_of_server": {server("-serf-wan-port", "8301"), `-serf-wan-port: ports.serf_lan and ports.serf_wan are both 8301 on 10.1.10.38. Change one of the ports, or set it to -1 to disable it`},

		"encrypt_text":     {client("-encrypt", "*"), `-encrypt: encrypt has invalid key: it is not base64; a key is 16, 24 or 32 bytes in base64: generate one with "consul keygen"`},
		"encrypt_size":     {client("-encrypt", short), `-encrypt: encrypt has invalid key: it decodes to 5 bytes; a key is 16, 24 or 32 bytes in base64: generate one with "consul keygen"`},
		"verify_log":       {server("-hcl", `raft_logstore { verification { interval = "10ms" } }`), `-hcl:1: raft_logstore.verification.interval cannot be 10ms. Must be at least 1s`},
		"segment_size":     {server("-hcl", `raft_logstore { wal { segment_size_mb = 2048 } }`), `-hcl:1: raft_logstore.wal.segment_size_mb cannot be 2048. Must be between 1 and 1024`},
		"limits_mode":      {server("-hcl", `limits { request_limits { mode = "on" } }`), `-hcl:1: limits.request_limits.mode cannot be "on". Must be disabled, permissive or enforcing`},
		"limits_rate":      {server("-hcl", `limits { request_limits { mode = "enforcing" write_rate = 0 } }`), `-hcl:1: limits.request_limits.write_rate cannot be 0. Must be positive, or -1 for no limit`},
		"txn_max_ops":      {server("-hcl", `limits { txn_max_ops = 9000 }`), `-hcl:1: limits.txn_max_ops cannot be 9000. Must be at most 8192`},
		"service_max_meta": {client("-hcl", `limits { service_max_meta = 1 } service { name = "web" meta { a = "1" b = "2" } }`), `-hcl:1: services has web with an invalid meta: Node metadata cannot contain more than 1 key/value pairs; to allow more, see limits.service_max_meta`},
		"rejoin_age":       {server("-hcl", `server_rejoin_age_max = "1h"`), `-hcl:1: server_rejoin_age_max cannot be 1h0m0s. Must be at least 6h0m0s`},
		"syslog_facility":  {client("-hcl", `syslog_facility = "LOCAL8"`), `-hcl:1: syslog_facility cannot be "LOCAL8". Must be one of KERN, USER, MAIL, DAEMON, AUTH, SYSLOG, LPR, NEWS, UUCP, CRON, AUTHPRIV, FTP, LOCAL0, LOCAL1, LOCAL2, LOCAL3, LOCAL4, LOCAL5, LOCAL6, LOCAL7`},
		"raft_multiplier":  {server("-hcl", `performance { raft_multiplier = 11 }`), `-hcl:1: performance.raft_multiplier cannot be 11. Must be between 1 and 10`},
		"protocol":         {server("-protocol", "9"), `-protocol: protocol cannot be 9. Must be 2 or 3`},
		"raft_protocol":    {server("-raft-protocol", "2"), `-raft-protocol: raft_protocol cannot be 2. Must be 3`},
		"log_level":        {client("-log-level", "loud"), `-log-level: log_level cannot be "loud". Must be trace, debug, info, warn or err`},
		"empty_join":       {client("-retry-join", " "), `-retry-join: retry_join[0] has an empty address, and there is no other address to join. Correct the entry, or add the servers' addresses`},
		"domain":           {client("-domain", "a b"), `-domain: domain cannot be "a b". Must be a DNS name`},
		"no_domain":        {client("-domain", ""), `-domain: domain cannot be empty`},
		"gateways_client":  {client("-hcl", `connect { enable_mesh_gateway_wan_federation = true }`), `-hcl:1: connect.enable_mesh_gateway_wan_federation requires server = true`},
		"gateways_and_join": {server("-retry-join-wan", "10.0.0.1", "-hcl", `connect { enable_mesh_gateway_wan_federation = true }`),
			`-hcl:1: connect.enable_mesh_gateway_wan_federation is incompatible with retry_join_wan and start_join_wan; secondary datacenters join through primary_gateways`},
		"gateways_primary": {server("-primary-gateway", "10.0.0.1:443"), `-primary-gateway: primary_gateways should only be configured in a secondary datacenter; set primary_datacenter`},
		"alt_domain":       {client("-alt-domain", "dc1.corp"), `-alt-domain: alt_domain cannot start with {service,connect,node,query,addr,dc1}`},
		"recursor":         {client("-recursor", "dns.google"), `-recursor: recursors has "dns.google", which cannot be resolved (no such host). Must be an IP address or hostname, with an optional port`},
		"recursor_port":    {client("-recursor", "localhost:dns"), `-recursor: recursors has "localhost:dns". Must be a host, or host:port with a port up to 65535`},
		"recursor_any":     {client("-recursor", "0.0.0.0"), `DNS recursor address cannot be 0.0.0.0, :: or [::]`},
		"strategy":         {client("-hcl", `dns_config { recursor_strategy = "x" }`), `-hcl:1: dns_config.recursor_strategy cannot be "x". Must be sequential or random`},
		"response_headers": {client("-hcl", `http_config { response_headers { X = "a\nb" } }`), `-hcl:1: http_config.response_headers has header "X", which is invalid: names may contain only letters, digits and dashes, and values must be a single line`},
		"write_from":       {client("-allow-write-http-from", "10.0.0.1"), `-allow-write-http-from: http_config.allow_write_http_from has "10.0.0.1". Must be networks, such as 10.0.0.0/8`},
		"allowed_cidrs":    {client("-serf-lan-allowed-cidrs", "x"), `-serf-lan-allowed-cidrs: serf_lan_allowed_cidrs has "x". Must be networks, such as 10.0.0.0/8`},
		"block_endpoints":  {client("-hcl", `http_config { block_endpoints = ["v1/acl"] }`), `-hcl:1: http_config.block_endpoints has "v1/acl", which matches no path. Must begin with /, as in "/v1/acl"`},
		"ui_path":          {client("-ui-content-path", "/a b/"), `-ui-content-path: ui_config.content_path cannot be "/a b/". Must be a path of letters, digits, dashes and underscores, such as /ui/, and not below /v1/`},
		"ui_path_of_api":   {client("-ui-content-path", "v1"), `-ui-content-path: ui_config.content_path cannot be "v1". Must be a path of letters, digits, dashes and underscores, such as /ui/, and not below /v1/`},
		"ui_dashboard": {client("-hcl", `ui_config { dashboard_url_templates { a = "javascript:alert(1)" b = "https://{{Service.Name}}.example/" } }`),
			"-hcl:1: ui_config.dashboard_url_templates has \"javascript:alert(1)\" for \"a\". Must be a URL that begins with http:// or https://\n" +
				"-hcl:1: ui_config.dashboard_url_templates has \"https://{{Service.Name}}.example/\" for \"b\". Placeholders are only allowed after the hostname"},
		"ui_metrics": {client("-hcl", `ui_config { metrics_proxy { base_url = "ftp://x" path_allowlist = ["/a/../b"] add_headers { name = "a b" } } }`),
			"-hcl:1: ui_config.metrics_proxy.base_url must be a valid http or https URL. received: \"ftp://x\"\n" +
				"-hcl:1: ui_config.metrics_proxy.path_allowlist has \"/a/../b\". Must be absolute paths, such as /api/v1/query\n" +
				"-hcl:1: ui_config.metrics_proxy.add_headers has an invalid header. Each header needs a name and a value, as in { name = \"Authorization\" value = \"Bearer …\" }"},
		"ui_twice":         {client("-ui", "-ui-dir", "/srv/ui"), `-ui-dir: ui_config.dir cannot be set together with ui_config.enabled: serve either your own files or the built-in interface`},
		"intentions":       {client("-hcl", `default_intention_policy = "maybe"`), `-hcl:1: default_intention_policy cannot be "maybe". Must be allow or deny`},
		"nameless_check":   {client("-hcl", `check { ttl = "1s" }`), `-hcl:1: checks [0]: a check outside of a service needs a name`},
		"several_mistakes": {client("-log-level", "loud", "-protocol", "9"), "-protocol: protocol cannot be 9. Must be 2 or 3\n-log-level: log_level cannot be \"loud\". Must be trace, debug, info, warn or err"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			if got := loadError(t, tt.line...); got != tt.want {
				t.Errorf("got\n%s\nwant\n%s", got, tt.want)
			}
		})
	}
}

// manyPairs yields one -node-meta flag more than a node may have.
func manyPairs(yield func(string) bool) {
	for i := range maxMetaPairs + 1 {
		if !yield(fmt.Sprintf("-node-meta=k%d:v", i)) {
			return
		}
	}
}

func TestSecretsStaySecret(t *testing.T) {
	const key = "bm90IGEga2V5"
	if got := loadError(t, client("-encrypt", key)...); strings.Contains(got, key) || strings.Contains(got, "not a key") {
		t.Errorf("the error shows the key: %s", got)
	}
}

func TestAdvertise(t *testing.T) {
	broken := func() ([]address.Local, error) { return nil, errors.New("no rights") }
	const advice = " with -advertise, or set the listen address with -bind"
	tests := map[string]struct {
		line []string
		host func() ([]address.Local, error)
		lan  string
		wan  string
		err  string
	}{
		"bound":    {line: []string{"-bind", "10.0.0.1"}, lan: "10.0.0.1", wan: "10.0.0.1"},
		"bound_6":  {line: []string{"-bind", "[2001:DB8::1]"}, lan: "2001:db8::1", wan: "2001:db8::1"},
		"template": {line: []string{"-bind", "{{ GetPrivateIP }}"}, lan: "10.1.10.38", wan: "10.1.10.38"},
		"set":      {line: []string{"-advertise", "10.0.0.2", "-advertise-wan", "192.0.2.1"}, host: broken, lan: "10.0.0.2", wan: "192.0.2.1"},
		"family":   {line: []string{"-hcl", `advertise_addr_ipv4 = "10.0.0.3" advertise_addr_wan_ipv6 = "2001:db8::3"`}, host: locals("10.0.0.4"), lan: "10.0.0.4", wan: "10.0.0.4"},
		"decides":  {line: []string{"-hcl", `advertise_addr_ipv4 = "10.0.0.4"`}, host: locals("10.0.0.4", "172.17.0.1"), lan: "10.0.0.4", wan: "10.0.0.4"},
		"only_6":   {line: []string{"-hcl", `advertise_addr_ipv6 = "2001:db8::3"`}, host: locals(), lan: "2001:db8::3", wan: "2001:db8::3"},
		"private":  {host: locals("10.0.0.4"), lan: "10.0.0.4", wan: "10.0.0.4"},
		"none":     {host: locals(), err: "no private IPv4 address found"},
		"several":  {host: locals("10.0.0.4", "172.17.0.1"), err: "multiple private IPv4 addresses found"},
		"broken":   {host: broken, err: "cannot list this host's addresses (no rights); pass the address that other agents can reach" + advice},
		"global_6": {line: []string{"-bind", "::"}, host: locals("2001:db8::5"), lan: "2001:db8::5", wan: "2001:db8::5"},
		"none_6":   {line: []string{"-bind", "[::]"}, host: locals(), err: "no private IPv6 address found"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			a := args(t, append([]string{"-data-dir", "/tmp/consul"}, tt.line...)...)
			a.Host.Locals = tt.host
			rt, _, err := Load(a)
			if tt.err != "" {
				if err == nil || !strings.HasPrefix(err.Error(), tt.err) {
					t.Errorf("error is %v, want %s", err, tt.err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if rt.AdvertiseAddr != tt.lan || rt.AdvertiseAddrWAN != tt.wan || rt.TaggedAddresses["lan"] != tt.lan || rt.TaggedAddresses["wan"] != tt.wan {
				t.Errorf("advertises %s and %s, tagged %v", rt.AdvertiseAddr, rt.AdvertiseAddrWAN, rt.TaggedAddresses)
			}
		})
	}
}

func TestFamilyAddressIsOnlyTagged(t *testing.T) {
	for _, tt := range []struct {
		key, tag, address string
		warns             bool
	}{
		{"advertise_addr_ipv4", "lan_ipv4", "192.0.2.1", true},
		{"advertise_addr_ipv6", "lan_ipv6", "2001:db8::1", false},
		{"advertise_addr_wan_ipv4", "wan_ipv4", "192.0.2.1", true},
		{"advertise_addr_wan_ipv6", "wan_ipv6", "2001:db8::1", false},
	} {
		rt, warnings, err := Load(args(t, "-data-dir", "/tmp/consul", "-bind", "10.0.0.1", "-hcl", fmt.Sprintf("%s = %q", tt.key, tt.address)))
		if err != nil {
			t.Fatal(err)
		}
		if rt.AdvertiseAddr != "10.0.0.1" || rt.AdvertiseAddrWAN != "10.0.0.1" || rt.TaggedAddresses[tt.tag] != tt.address {
			t.Errorf("%s: advertises %s and %s, tagged %v", tt.key, rt.AdvertiseAddr, rt.AdvertiseAddrWAN, rt.TaggedAddresses)
		}
		if strings.Contains(fmt.Sprint(warnings), "only adds a tagged address") != tt.warns {
			t.Errorf("%s: warnings are %v", tt.key, warnings)
		}
	}
}

func TestAddressesOfServer(t *testing.T) {
	rt := load(t, "-server", "-data-dir", "/tmp/consul", "-bind", "2001:db8::1", "-advertise-wan", "192.0.2.1", "-serf-wan-bind", "10.0.0.1",
		"-hcl", `tagged_addresses { rack = "10.9.9.9" wan = "198.51.100.1" }`)
	got := []string{rt.ServerBind, rt.ServerAdvertise, rt.LAN.Bind.String(), rt.LAN.Advertise.String(), rt.WAN.Bind.String(), rt.WAN.Advertise.String()}
	want := []string{"[2001:db8::1]:8300", "[2001:db8::1]:8300", "[2001:db8::1]:8301", "[2001:db8::1]:8301", "10.0.0.1:8302", "192.0.2.1:8302"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	tags := map[string]string{"lan": "2001:db8::1", "lan_ipv6": "2001:db8::1", "wan": "198.51.100.1", "wan_ipv4": "192.0.2.1", "rack": "10.9.9.9"}
	if !equal(rt.TaggedAddresses, tags) {
		t.Errorf("tagged %v, want %v", rt.TaggedAddresses, tags)
	}
	for _, rt := range []*Runtime{load(t, client()...), load(t, server("-serf-wan-port", "-1")...)} {
		if rt.WAN.Bind.IsValid() || rt.WAN.Advertise.IsValid() {
			t.Errorf("gossips over WAN at %s as %s", rt.WAN.Bind, rt.WAN.Advertise)
		}
	}
}

func TestListeners(t *testing.T) {
	tcp := func(addrs ...string) (list []messages.Listener) {
		for _, a := range addrs {
			list = append(list, messages.Listener{Network: "tcp", Address: a})
		}
		return list
	}
	tests := map[string]struct {
		line           []string
		dns, http, rpc []messages.Listener
		required       bool
	}{
		"default":   {nil, tcp("127.0.0.1:8600"), tcp("127.0.0.1:8500"), tcp("127.0.0.1:8400"), false},
		"client":    {[]string{"-client", "127.0.0.1 [::1]"}, tcp("127.0.0.1:8600", "[::1]:8600"), tcp("127.0.0.1:8500", "[::1]:8500"), tcp("127.0.0.1:8400", "[::1]:8400"), false},
		"twice":     {[]string{"-client", "127.0.0.1 ::1 127.0.0.1"}, tcp("127.0.0.1:8600", "[::1]:8600"), tcp("127.0.0.1:8500", "[::1]:8500"), tcp("127.0.0.1:8400", "[::1]:8400"), false},
		"template":  {[]string{"-client", "{{ GetAllPrivate }}"}, tcp("10.1.10.38:8600", "172.17.0.1:8600"), tcp("10.1.10.38:8500", "172.17.0.1:8500"), tcp("127.0.0.1:8400"), false},
		"disabled":  {[]string{"-dns-port", "-1", "-http-port", "-1", "-rpc-port", "-1"}, nil, nil, nil, true},
		"own":       {[]string{"-hcl", `addresses { http = "127.0.0.2" }`}, tcp("127.0.0.1:8600"), tcp("127.0.0.2:8500"), tcp("127.0.0.2:8400"), false},
		"socket":    {[]string{"-http-port", "-1", "-hcl", `addresses { http = "unix:///run/a.sock 127.0.0.1" }`}, tcp("127.0.0.1:8600"), []messages.Listener{{Network: "unix", Address: "/run/a.sock"}}, nil, false},
		"rpc_addr":  {[]string{"-rpc-addr", "127.0.0.2:8401"}, tcp("127.0.0.1:8600"), tcp("127.0.0.1:8500"), tcp("127.0.0.2:8401"), true},
		"rpc_host":  {[]string{"-rpc-addr", "127.0.0.2"}, tcp("127.0.0.1:8600"), tcp("127.0.0.1:8500"), tcp("127.0.0.2:8400"), true},
		"rpc_port":  {[]string{"-rpc-addr", ":8401"}, tcp("127.0.0.1:8600"), tcp("127.0.0.1:8500"), tcp("127.0.0.1:8401"), true},
		"rpc_unix":  {[]string{"-rpc-addr", "unix:///run/rpc.sock"}, tcp("127.0.0.1:8600"), tcp("127.0.0.1:8500"), []messages.Listener{{Network: "unix", Address: "/run/rpc.sock"}}, true},
		"rpc_steps": {[]string{"-http-port", "8400"}, tcp("127.0.0.1:8600"), tcp("127.0.0.1:8400"), nil, false},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			rt := load(t, client(tt.line...)...)
			for what, pair := range map[string][2][]messages.Listener{"dns": {rt.DNSListeners, tt.dns}, "http": {rt.HTTPListeners, tt.http}, "rpc": {rt.RPCListeners, tt.rpc}} {
				if !slices.Equal(pair[0], pair[1]) {
					t.Errorf("%s listens at %v, want %v", what, pair[0], pair[1])
				}
			}
			if rt.RPCRequired != tt.required {
				t.Errorf("RPCRequired is %t", rt.RPCRequired)
			}
		})
	}
}

func TestResolved(t *testing.T) {
	rt := load(t, client("-datacenter", "East-1", "-node-id", "0B6C9D3E-54A0-4B9D-8E0F-0F8D8F3C2A11", "-domain", "Corp.Example", "-log-level", "ERROR",
		"-recursor", "8.8.8.8", "-recursor", "[2001:db8::2]:5353", "-recursor", "8.8.8.8:53", "-recursor", "2001:db8::3", "-recursor", "localhost:8600", "-recursor", "localhost", "-max-query-time", "60s",
		"-retry-join", "{{ GetAllPrivate }}", "-retry-join", "web2:8301", "-encrypt", base64.StdEncoding.EncodeToString(make([]byte, 32)),
		"-hcl", `session_ttl_min = "0s" reconnect_timeout = "0s" ports { grpc = 8502 } retry_interval_wan = "5s" gossip_wan { gossip_nodes = 7 }`)...)
	for what, pair := range map[string][2]any{
		"datacenter": {rt.Datacenter, "east-1"}, "primary_datacenter": {rt.PrimaryDatacenter, "east-1"}, "node_id": {rt.NodeID, "0b6c9d3e-54a0-4b9d-8e0f-0f8d8f3c2a11"},
		"domain": {rt.Domain, "corp.example."}, "log_level": {rt.LogLevel, "err"}, "recursors": {rt.DNS.Recursors, []string{"8.8.8.8:53", "[2001:db8::2]:5353", "[2001:db8::3]:53", "127.0.0.1:8600", "127.0.0.1:53"}},
		"default_query_time": {rt.DefaultQueryTime, time.Minute}, "retry_join": {rt.RetryJoin, []string{"10.1.10.38", "172.17.0.1", "web2:8301"}},
		"session_ttl_min": {rt.SessionTTLMin, 10 * time.Second}, "reconnect_timeout": {rt.LAN.ReconnectTimeout, 72 * time.Hour}, "retry_interval": {rt.LAN.RetryInterval, 30 * time.Second},
		"retry_interval_wan": {rt.WAN.RetryInterval, 5 * time.Second}, "gossip_wan": {[]int{rt.LAN.Gossip.GossipNodes, rt.WAN.Gossip.GossipNodes}, []int{3, 7}}, "value without a field": {rt.Value("ports.grpc"), 8502},
	} {
		if !equal(pair[0], pair[1]) {
			t.Errorf("%s is %v, want %v", what, pair[0], pair[1])
		}
	}
}

func TestWebInterface(t *testing.T) {
	for name, tt := range map[string]struct {
		line      []string
		path, dir string
	}{
		"off":     {client(), "", ""},
		"on":      {client("-ui"), "/ui/", ""},
		"path":    {client("-ui", "-ui-content-path", "my/consul"), "/my/consul/", ""},
		"dir":     {client("-ui-dir", "/srv/ui"), "/ui/", "/srv/ui"},
		"dev":     {[]string{"-dev"}, "/ui/", ""},
		"dev_dir": {[]string{"-dev", "-ui-dir", "/srv/ui"}, "/ui/", "/srv/ui"},
		"dev_off": {[]string{"-dev", "-ui=false"}, "", ""},
	} {
		if rt := load(t, tt.line...); rt.UI.Path != tt.path || rt.UI.Dir != tt.dir {
			t.Errorf("%s: served at %q from %q, want %q from %q", name, rt.UI.Path, rt.UI.Dir, tt.path, tt.dir)
		}
	}
}

// TestLeaving checks the defaults: SIGINT makes an agent leave, SIGTERM only a client.
func TestLeaving(t *testing.T) {
	tests := map[string]struct {
		line                 []string
		onTerminate, skipInt bool
	}{
		"client":     {client(), true, false},
		"server":     {server(), false, false},
		"client_set": {client("-hcl", "leave_on_terminate = false skip_leave_on_interrupt = true"), false, true},
		"server_set": {server("-hcl", "leave_on_terminate = true skip_leave_on_interrupt = true"), true, true},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			if rt := load(t, tt.line...); rt.LeaveOnTerminate != tt.onTerminate || rt.SkipLeaveOnInterrupt != tt.skipInt {
				t.Errorf("leave_on_terminate is %t, skip_leave_on_interrupt %t", rt.LeaveOnTerminate, rt.SkipLeaveOnInterrupt)
			}
		})
	}
}

func TestWarnings(t *testing.T) {
	const table = " See https://www.consul.io/docs/internals/consensus.html#deployment-table"
	tests := map[string]struct {
		line []string
		want string
	}{
		"nothing":             {server(), ``},
		"bootstrap":           {server("-bootstrap"), `Bootstrap mode enabled! Do not enable unless necessary`},
		"expect_1":            {server("-bootstrap-expect", "1"), "BootstrapExpect is set to 1; this is the same as Bootstrap mode.\nBootstrap mode enabled! Do not enable unless necessary"},
		"expect_1_twice":      {server("-bootstrap", "-bootstrap-expect", "1"), `Bootstrap mode enabled! Do not enable unless necessary`},
		"expect_1_dev":        {[]string{"-dev", "-bootstrap-expect", "1"}, ``},
		"expect_2":            {server("-bootstrap-expect", "2"), "A cluster with 2 servers will provide no failure tolerance." + table + "\nExpect Mode enabled, expecting 2 servers"},
		"expect_3":            {server("-bootstrap-expect", "3"), `Expect Mode enabled, expecting 3 servers`},
		"expect_4":            {server("-bootstrap-expect", "4"), "A cluster with an even number of servers does not achieve optimum fault tolerance." + table + "\nExpect Mode enabled, expecting 4 servers"},
		"read_replica":        {server("-read-replica", "-bootstrap-expect", "3"), ``},
		"read_replica_client": {client("-read-replica"), `-read-replica: read_replica has no effect: this agent is a client, and clients never vote`},
		"read_replica_first": {server("-non-voting-server", "-bootstrap"),
			"-non-voting-server: read_replica has no effect: a server that bootstraps a datacenter must be a voter; remove bootstrap and join the server to an existing cluster\nBootstrap mode enabled! Do not enable unless necessary"},
		"node_name":   {client("-node", "web_1"), `-node: node name "web_1" may not resolve in all DNS clients: hostnames can contain only letters, digits and dashes`},
		"long_name":   {client("-node", strings.Repeat("x", 64)), `-node: node name "` + strings.Repeat("x", 64) + `" cannot be resolved in DNS: it is longer than 63 bytes`},
		"wan_client":  {client("-retry-join-wan", "10.0.0.1"), `-retry-join-wan: retry_join_wan has no effect: this agent is a client, and only servers are in the WAN pool`},
		"quotas":      {client("-hcl", `limits { quotas { kv { max_keys = 1 } } }`), `limits.quotas has no effect on a client agent: set it on every server`},
		"wan_off":     {server("-join-wan", "10.0.0.1", "-serf-wan-port", "-1"), `-join-wan: start_join_wan has no effect: ports.serf_wan is -1, so this server is not in the WAN pool`},
		"unsupported": {client("-hcl", `ports { proxy_min_port = 1, proxy_max_port = 2 }`), `-hcl:1: ports.proxy_max_port, ports.proxy_min_port have no effect: managed proxies no longer exist in Consul`},
		"ui_metrics": {client("-hcl", `ui_config { metrics_provider = "x" }`),
			`-hcl:1: ui_config.metrics_provider has no effect: the only supported provider is "prometheus"`},
		"health_metrics": {client("-hcl", `telemetry { enable_service_health_metrics = true }`),
			`-hcl:1: telemetry.enable_service_health_metrics has no effect without server = true and telemetry.prometheus_retention_time`},
		"ui_prometheus": {client("-hcl", `ui_config { metrics_provider = "prometheus" }`),
			`-hcl:1: ui_config.metrics_provider has no effect without ui_config.metrics_proxy.base_url`},
		"ui_placeholder": {client("-hcl", `ui_config { dashboard_url_templates { service = "https://g.example/{{Service.Name}}/{{Service.ID}}" } }`),
			`-hcl:1: ui_config.dashboard_url_templates has the unknown placeholder {{Service.ID}} for "service", which stays empty. Use {{Service.Name}} or {{Datacenter}}`},
		"ignored":       {client("-hcl", `disable_update_check = true version = "1.19.2"`), ``},
		"segment":       {client("-segment", "alpha"), `-segment: "segment" is a Consul Enterprise configuration and will have no effect`},
		"zero_interval": {client("-retry-interval", "0s"), `-retry-interval: retry_interval is 0, which means the default: 30s`},
		"zero_gossip": {client("-hcl", `gossip_lan { gossip_interval = "0" gossip_nodes = 0 }`),
			"-hcl:1: gossip_lan.gossip_interval is 0, which means the default: 200ms\n-hcl:1: gossip_lan.gossip_nodes is 0, which means the default: 3"},
		"locality": {client("-hcl", `dns_config { locality_aware_lookup = true } locality { zone = "a" }`), ``},
		"no_locality": {client("-hcl", `dns_config { locality_aware_lookup = true }`),
			`-hcl:1: dns_config.locality_aware_lookup has no effect: this agent has no locality; set locality.region and locality.zone, and restart the agent`},
		"prefix_filter": {client("-hcl", `telemetry { prefix_filter = ["consul.raft", "", "+a"] }`),
			"-hcl:1: telemetry.prefix_filter has rule \"consul.raft\", which has no effect: a rule begins with + for metrics to keep or - for metrics to drop, as in \"-consul.raft\"\n" +
				"-hcl:1: telemetry.prefix_filter has rule \"\", which has no effect: a rule begins with + for metrics to keep or - for metrics to drop, as in \"-consul.raft\""},
		"rpc_steps": {client("-client", "127.0.0.1 ::1", "-http-port", "8400"), `-http-port: ports.http is 8400, the default of ports.rpc: the RPC listener is off`},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			load(t, tt.line...)
			if got := warningsOf(t, tt.line...); !slices.Equal(got, lines(tt.want)) {
				t.Errorf("warnings are\n%s\nwant\n%s", strings.Join(got, "\n"), tt.want)
			}
		})
	}
}

func TestHostWithoutName(t *testing.T) {
	a := args(t, client()...)
	a.Host.Hostname = func() (string, error) { return "", errors.New("no rights") }
	_, _, err := Load(a)
	if want := "node_name is not set, and the hostname cannot be read (no rights): pass it with -node"; err == nil || err.Error() != want {
		t.Errorf("error is %v, want %s", err, want)
	}
}

// TestAccepted checks values that Consul accepts although they say little.
func TestAccepted(t *testing.T) {
	rt := load(t, server("-bootstrap", "-bootstrap-expect", "1", "-http-port", "0", "-hcl",
		`{"ports": {"dns": 0, "https": -5}, "node_meta": {"rack": null}, "service": {"name": "web", "tags": ["a", null], "meta": {"x": null}},
		"gossip_lan": {"gossip_interval": "0"}, "telemetry": {"prefix_filter": ["consul.raft", "-consul.rpc"]}}`)...)
	for what, pair := range map[string][2]any{
		"bootstrap": {rt.Bootstrap, true}, "bootstrap_expect": {rt.BootstrapExpect, 0}, "http": {rt.HTTPListeners, nil}, "dns": {rt.DNSListeners, nil}, "https": {rt.HTTPSListeners, nil},
		"node_meta": {rt.NodeMeta, map[string]string{"rack": ""}}, "tags": {rt.Services[0].Tags, []string{"a", ""}}, "meta": {rt.Services[0].Meta, map[string]string{"x": ""}},
		"gossip_interval": {rt.LAN.Gossip.GossipInterval, 200 * time.Millisecond}, "prefix_filter": {rt.Telemetry.PrefixFilter, []string{"-consul.rpc"}},
	} {
		if !equal(pair[0], pair[1]) {
			t.Errorf("%s is %v, want %v", what, pair[0], pair[1])
		}
	}
}

// TestAnyHost checks configurations that are for another machine.
func TestAnyHost(t *testing.T) {
	for hcl, want := range map[string]string{
		``: "",
		`bind_addr = "{{ GetInterfaceIP \"wg7\" }}" client_addr = "{{ GetPrivateIP }} 127.0.0.1" recursors = ["resolver.example"]`: "",
		`bind_addr = "{{ GetIntrfaceIP }}"`:              "function",
		`bind_addr = "ens7" advertise_addr_ipv6 = "wg0"`: "",
		`bind_addr = "nonsense"`:                         `cannot be "nonsense"`,
	} {
		a := args(t, "-data-dir", "/tmp/consul", "-hcl", hcl)
		a.Host = AnyHost()
		_, warnings, err := Load(a)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) || len(warnings) > 0 {
			t.Errorf("%s: %v, %v, want %q", hcl, warnings, err, want)
		}
	}
}

// TestAccessControl checks which configurations turn access control on. One that asks for a closed
// cluster never starts an open agent.
func TestAccessControl(t *testing.T) {
	for hcl, want := range map[string]struct {
		enabled bool
		warning string
	}{
		``: {},
		`acl { enabled = true default_policy = "deny" }`:     {true, ""},
		`acl { enabled = false default_policy = "deny" }`:    {false, ""},
		`acl { enabled = true default_policy = "allow" }`:    {true, "Set acl.default_policy to \"deny\""},
		`acl { default_policy = "DENY" }`:                    {true, "acl.enabled is not set: ACLs are enabled"},
		`acl_datacenter = "dc1" acl_default_policy = "deny"`: {true, "\"acl_datacenter\" is deprecated"},
	} {
		rt := load(t, client("-hcl", hcl)...)
		warnings := strings.Join(warningsOf(t, client("-hcl", hcl)...), "\n")
		if rt.ACL.Enabled != want.enabled || !strings.Contains(warnings, want.warning) {
			t.Errorf("%s: enabled is %t, warnings are %q; want %+v", hcl, rt.ACL.Enabled, warnings, want)
		}
	}
	for _, hcl := range []string{`acl { default_policy = "maybe" }`, `acl { down_policy = "maybe" }`} {
		if got := loadError(t, client("-hcl", hcl)...); !strings.Contains(got, "cannot be \"maybe\"") {
			t.Errorf("%s: %s", hcl, got)
		}
	}
}

func TestDeniesIntentions(t *testing.T) {
	for hcl, want := range map[string]bool{
		``:                                false,
		`acl { default_policy = "deny" }`: true,
		`acl { enabled = true default_policy = "allow" }`:                                   false,
		`default_intention_policy = "deny"`:                                                 true,
		`default_intention_policy = "allow" acl { enabled = true default_policy = "deny" }`: false,
	} {
		if got := load(t, "-dev", "-hcl", hcl).DeniesIntentions(); got != want {
			t.Errorf("%q denies connections without an intention: %t, want %t", hcl, got, want)
		}
	}
}
