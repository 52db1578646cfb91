package config

import (
	"encoding/json"
	"flag"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages"
)

// registrations returns the registrations in a configuration.
func registrations(t *testing.T, hcl string) ([]*messages.RegisterService, []*messages.RegisterCheck, error) {
	t.Helper()
	flags := flag.NewFlagSet("agent", flag.ContinueOnError)
	values := Flags(flags)
	if err := flags.Parse([]string{"-dev", "-hcl", hcl}); err != nil {
		t.Fatal(err)
	}
	rt, _, err := Load(Args{Flags: values, Host: ThisHost()})
	if err != nil {
		t.Fatal(err)
	}
	return rt.Registrations()
}

func TestRegistrations(t *testing.T) {
	services, checks, err := registrations(t, `
		service {
			name = "web" id = "w1" port = 80 tags = ["a"] token = "t" address = "10.0.0.1"
			tagged_addresses { wan { address = "192.0.2.1" port = 8080 } }
			weights { passing = 3 }
			locality { region = "r" }
			check { http = "http://10.0.0.1/" interval = "10s" }
			check { id = "ttl" ttl = "30s" status = "warning" }
			connect { sidecar_service { proxy { upstreams { destination_name = "db" local_bind_port = 9 } } } }
		}
		service { name = "multi" ports = [{ name = "a" port = 1 default = true }, { name = "b" port = 2 }] }
		service {
			name = "proxy" kind = "connect-proxy" port = 9
			proxy { destination_service_name = "web" mode = "transparent" }
		}
		check { id = "disk" script = "df /" interval = "1m" service_id = "w1" }
		check { name = "ping" h2ping = "x:1" interval = "1m" }
		enable_local_script_checks = true
	`)
	if err != nil {
		t.Fatal(err)
	}
	shown, err := json.Marshal(services[0].Service)
	if err != nil {
		t.Fatal(err)
	}
	want := `{"ID":"w1","Service":"web","Tags":["a"],"Address":"10.0.0.1","TaggedAddresses":{"lan_ipv4":{"Address":"10.0.0.1","Port":80},"wan":{"Address":"192.0.2.1","Port":8080},"wan_ipv4":{"Address":"10.0.0.1","Port":80}},` +
		`"Meta":null,"Port":80,"Weights":{"Passing":3,"Warning":1},"EnableTagOverride":false,"Locality":{"Region":"r"},"Proxy":{"Mode":"","MeshGateway":{},"Expose":{}},"Connect":{},"PeerName":"","CreateIndex":0,"ModifyIndex":0}`
	if string(shown) != want {
		t.Errorf("service\n%s\nwant\n%s", shown, want)
	}
	web := services[0]
	if web.Token != "t" || !web.FromConfig || len(web.Checks) != 2 || web.Checks[0].Check.CheckID != "service:w1:1" || web.Checks[1].Check.Status != "warning" {
		t.Errorf("registration %+v", web)
	}
	if side := web.Sidecar; side == nil || !side.FromConfig || side.Service.Proxy.Upstreams[0].DestinationName != "db" || side.Token != "t" {
		t.Errorf("sidecar %+v", web.Sidecar)
	}
	if ports := services[1].Service.Ports; len(ports) != 2 || ports[1].Port != 2 {
		t.Errorf("ports %+v", ports)
	}
	if p := services[2].Service.Proxy; p.DestinationServiceName != "web" || p.Mode != "transparent" {
		t.Errorf("proxy %+v", p)
	}
	if disk := checks[0]; disk.Check.ServiceID != "w1" || disk.Check.Name != "disk" || !disk.FromConfig || !slices.Equal(disk.Run.ScriptArgs, []string{"/bin/sh", "-c", "df /"}) {
		t.Errorf("check %+v %+v", checks[0].Check, checks[0].Run)
	}
	if !checks[1].Run.H2PingUseTLS {
		t.Error("an HTTP/2 ping without h2ping_use_tls does not use TLS")
	}
}

// TestRegistrationsRefused checks that Load reports what an agent could not register.
func TestRegistrationsRefused(t *testing.T) {
	got := loadError(t, "-dev", "-hcl", `service { name = "a" meta { "b c" = "d" } }
service { name = "b" proxy { upstreams = "x" } }
check { name = "c" http = "http://x" ttl = "1s" }`)
	for _, want := range []string{
		`-hcl:1: service: Invalid Service Meta: `,
		`-hcl:2: service: proxy: `,
		`-hcl:3: check: Invalid check: `,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("error is %s, want also %q", got, want)
		}
	}
}

// TestDefinitionsThatDoNotFit has definitions that are right by themselves, but not with the rest of the configuration.
func TestDefinitionsThatDoNotFit(t *testing.T) {
	got := loadError(t, "-dev", "-hcl", `service { name = "a" check { args = ["true"] interval = "1s" } }
check { name = "b" script = "true" interval = "1s" }
service { name = "consul" }
service { name = "A" }`)
	const disabled = "has a script check: Scripts are disabled on this agent; to enable, configure 'enable_script_checks' or 'enable_local_script_checks' to true, and restart it"
	want := `-hcl:1: service "a" ` + disabled + `
-hcl:3: service "consul" is reserved for the servers; choose a different ID
-hcl:4: service "A" and "a", at -hcl:1, have the same ID in the catalog, which ignores case; change one of the IDs
-hcl:2: check "b" ` + disabled
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// TestTwoDefinitionsOfOneID checks the warnings about definitions of which only one can be registered.
func TestTwoDefinitionsOfOneID(t *testing.T) {
	dir := write(t, map[string]string{
		"a.json": `{"services": [{"name": "web", "check": {"id": "ping", "ttl": "1s"}}, {"name": "db", "check": {"id": "up", "ttl": "1s"}}]}`,
		"b.hcl":  "\nservice {\n  id = \"web\"\n  name = \"shop\"\n  check { id = \"ping\" ttl = \"1s\" }\n}\ncheck {\n  name = \"up\"\n  ttl = \"1s\"\n}",
		"c.hcl":  "check { id = \"one\" name = \"x\" ttl = \"1s\" }\ncheck { name = \"x\" ttl = \"1s\" }",
	})
	a, b := filepath.Join(dir, "a.json"), filepath.Join(dir, "b.hcl")
	want := []string{
		b + `:2: service "web" is defined twice: this definition replaces the one at ` + a + `:1; change one of the IDs`,
		b + `:7: check "up" is defined twice: this definition takes the ID from the one at ` + a + `:1; change one of the IDs`,
	}
	if got := warningsOf(t, "-dev", "-config-dir", dir); !slices.Equal(got, want) {
		t.Errorf("warnings are\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	_, _, warnings, err := LoadServices([]string{a, b}, ThisHost())
	if err != nil || len(warnings) != 2 || warnings[0].String() != want[0] {
		t.Errorf("LoadServices: %v, %v", warnings, err)
	}
}

// TestCheckFieldsAreRegistered sets the fields of a check one by one. Each must change the registration, and the registration
// must have no field that a configuration file cannot set.
func TestCheckFieldsAreRegistered(t *testing.T) {
	var all Check
	outside := []string{"ServiceID", "Token", "TokenFile"} // for the CheckDefinition that contains the CheckType
	for i := range reflect.TypeFor[Check]().NumField() {
		name := reflect.TypeFor[Check]().Field(i).Name
		c := Check{H2Ping: "x"} // H2PingUseTLS has an effect only with it
		before := checkType(&c)
		set(reflect.ValueOf(&c).Elem().Field(i))
		set(reflect.ValueOf(&all).Elem().Field(i))
		if got, want := !reflect.DeepEqual(checkType(&c), before), !slices.Contains(outside, name); got != want {
			t.Errorf("%s is registered: %t, want %t; see checkType", name, got, want)
		}
	}
	unused := []string{"ProxyHTTP", "ProxyGRPC"} // for the service mesh only
	run := reflect.ValueOf(checkType(&all)).Elem()
	for i := range run.NumField() {
		name := run.Type().Field(i).Name
		if got, want := run.Field(i).IsZero(), slices.Contains(unused, name); got != want {
			t.Errorf("a configuration file cannot set %s: %t, want %t; see Check and checkType", name, got, want)
		}
	}
}

func set(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		v.SetString("y")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
	default:
		v.SetInt(1)
	}
}
