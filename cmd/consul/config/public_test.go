package config

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// TestPublic checks every form in which a configuration is printed: no secret is in it, and the public values around them remain.
func TestPublic(t *testing.T) {
	const (
		marker = "s3cr3t"
		cloud  = `["provider=aws tag_key=role tag_value=b access_key_id=c secret_access_key=` + marker + `"]`
		link   = `"http://u:` + marker + `@host/path?key=` + marker + `"`
	)
	rt := load(t, server("-hcl", `
		primary_datacenter = "other"
		primary_gateways = `+cloud+`
		retry_join = `+cloud+`
		auto_config { server_addresses = `+cloud+` }
		enable_local_script_checks = true
		ui_config { metrics_proxy { base_url = `+link+` } }
		connect { ca_provider = "vault" ca_config { address = "https://vault:8200" root_pki_path = "root" intermediate_pki_path = "below"
			auth_method { type = "userpass" params { username = "u" pass = "`+marker+`" } } } }
		service { name = "web" port = 80
			check { args = ["curl", "`+marker+`"] interval = "1s" }
			connect { sidecar_service { proxy { upstreams { destination_name = "db" local_bind_port = 1 } }
				check { name = "side" http = `+link+` body = "`+marker+`" interval = "7s" } } } }
		watches = [{ type = "service" service = "api" handler_type = "http" http_handler_config { path = `+link+` header { name = ["`+marker+`", "x"] } } }]
		config_entries { bootstrap = [{ kind = "proxy-defaults" name = "global" mesh_gateway { mode = "local" } config { protocol = "grpc" x = "`+marker+`" } }] }`)...)
	encoded, err := json.Marshal(rt)
	if err != nil {
		t.Fatal(err)
	}
	changes, _ := Diff(load(t, server()...), rt)
	printed := fmt.Sprintf("%s %v %+v %#v %+v %+v", encoded, changes, rt, *rt, rt.Services[0].Checks, rt.ACL)
	if i := strings.Index(printed, marker); i >= 0 {
		t.Errorf("a secret is printed: %s", printed[max(0, i-200):i])
	}
	for _, want := range []string{
		`tag_key=role`, `"BaseURL":"http://hidden@host/path?key=hidden"`, `"address":"https://vault:8200"`, `"root_pki_path":"root"`, `"type":"userpass"`,
		`"Args":["curl","hidden"]`, `"destination_name":"db"`, `"interval":"7s"`, `"http":"http://hidden@host/path?key=hidden"`,
		`"service":"api"`, `"handler_type":"http"`, `"path":"hidden"`, `"mode":"local"`, `"protocol":"grpc"`,
	} {
		if !strings.Contains(string(encoded), want) {
			t.Errorf("the configuration does not show %s", want)
		}
	}
}

// TestErrorsHideSecrets checks errors about misplaced secrets. After a failed reload, they are in the log.
func TestErrorsHideSecrets(t *testing.T) {
	for _, hcl := range []string{
		`check { name = "c" ttl = "1s" header { X-Auth = "s3cr3t" } }`, `check { name = "c" ttl = "1s" args = "curl -u s3cr3t" }`,
		`retry_join = "provider=aws session_token=s3cr3t"`, `ui_config { metrics_proxy { base_url = "ftp://u:s3cr3t@host" } }`,
		`ui_config { metrics_proxy { add_headers = "Authorization: s3cr3t" } }`, `acl { bootstrap { tokens = ["s3cr3t"] } }`,
	} {
		if _, _, err := Load(args(t, client("-hcl", hcl)...)); err != nil && strings.Contains(err.Error(), "s3cr3t") {
			t.Errorf("%s: %v", hcl, err)
		}
	}
}
