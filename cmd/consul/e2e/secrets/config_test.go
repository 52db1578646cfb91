package secrets

import (
	"encoding/base64"
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"strings"

	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/messages/secret"
)

type object = map[string]any

// set stores a value at a path such as acl.tokens.agent.
func set(o object, path string, value any) {
	section, rest, nested := strings.Cut(path, ".")
	if !nested {
		o[path] = value
		return
	}
	if o[section] == nil {
		o[section] = object{}
	}
	set(o[section].(object), rest, value)
}

// token returns a marker that the server creates as a management token.
func (c *cluster) token(name string) string {
	if c.values[name] == "" {
		c.tokens = append(c.tokens, object{"secret_id": c.of(name), "policies": []string{"global-management"}})
	}
	return c.of(name)
}

// fromTable puts a marker into each key of the configuration table that is a secret or a URL. A new key is covered without a
// change here. edition tells the values before and after a reload apart.
func (c *cluster) fromTable(cfg object, edition string) {
	for _, k := range config.Keys() {
		switch {
		case k.Path == "encrypt": // on the command line
		case k.Path == "acl.tokens.default" || k.Path == "acl.tokens.dns":
			if c.values[k.Path] == "" {
				c.tokens = append(c.tokens, object{"secret_id": c.of(k.Path)}) // without permissions
			}
			set(cfg, k.Path, c.of(k.Path))
		case k.Path == "acl.tokens.initial_management":
			set(cfg, k.Path, c.of(k.Path))
		case k.Kind == config.Secret && strings.HasPrefix(k.Path, "acl.tokens.") && k.Path != "acl.tokens.agent_recovery":
			set(cfg, k.Path, c.token(k.Path))
		case k.Kind == config.Secret:
			set(cfg, k.Path, c.of(edition+k.Path))
		case k.Kind == config.Text && strings.HasSuffix(k.Path, "_url"):
			set(cfg, k.Path, c.url(edition+k.Path, c.backend, "/"))
		}
	}
}

// fromType returns a definition with a marker in each field that has a type of package secret.
func (c *cluster) fromType(name string, t reflect.Type) object {
	d := object{"name": name}
	for f := range t.Fields() {
		key := f.Tag.Get("config")
		switch label := name + " " + key; {
		case key == "token":
			d[key] = c.token(label)
		case f.Type == reflect.TypeFor[secret.Text]():
			d[key] = c.of(label)
		case f.Type == reflect.TypeFor[secret.URL]():
			d[key] = c.url(label, c.backend, "/"+name)
		case f.Type == reflect.TypeFor[secret.Headers]():
			d[key] = object{"X-Auth": []string{c.of(label)}, "Name": []string{c.of(label)}}
		case f.Type == reflect.TypeFor[secret.Args]():
			d[key] = []string{"true", c.of(label)}
		}
	}
	return d
}

// httpCheck returns an HTTP check with credentials wherever it can have them.
func (c *cluster) httpCheck(name, address string) object {
	return object{
		"name": name, "http": address, "interval": "1s", "method": "POST",
		"header": object{"X-Auth": []string{c.of(name + " header")}}, "body": c.of(name + " body"),
	}
}

func (c *cluster) definitions(cfg object) {
	check := c.fromType("file-check", reflect.TypeFor[config.Check]())
	check["interval"] = "1s"
	delete(check, "args") // a check has only one type, so these two have their own checks below
	delete(check, "script")
	checks := []object{
		check,
		c.httpCheck("failing", c.url("failing check", c.backend, "/fail")),
		c.httpCheck("closed", c.url("closed check", c.backend, "/close")),
		c.httpCheck("redirected", c.url("redirected check", c.backend, "/redirect")),
		c.httpCheck("invalid", "http://u:"+c.of("password in an invalid URL")+"/x@"+c.backend),
		{"name": "program", "interval": "1s", "args": []string{"false", c.of("check argument")}},
		{"name": "missing", "interval": "1s", "args": []string{"/does/not/exist", c.of("argument of a missing program")}},
		{"name": "script", "interval": "1s", "script": "false " + c.of("check script")},
	}
	for _, check := range checks {
		check["service_id"] = "file-service" // a failing check of the node would make the proxies unhealthy
	}
	cfg["checks"] = checks
	service := c.fromType("file-service", reflect.TypeFor[config.Service]())
	service["port"], service["meta"] = 1, object{"control": control}
	service["connect"] = object{"sidecar_service": object{
		"port": c.ports[0], "token": c.token("sidecar in a file"),
		"checks": []object{c.httpCheck("file-sidecar", c.url("file sidecar check", c.backend, "/"))},
		"proxy":  object{"config": object{"custom": c.readable("proxy config in a file", inCatalog)}},
	}}
	cfg["services"] = []object{service}
}

func (c *cluster) watches(cfg object, edition string) {
	handler := func(path string) object {
		return object{"type": "key", "key": "watched", "token": c.token("watch"), "handler_type": "http", "http_handler_config": object{
			"path": c.url(edition+"watch", c.backend, path), "header": object{"X-Auth": []string{c.of("watch header"), "x"}, "type": []string{c.of("watch header"), "x"}},
		}}
	}
	cfg["watches"] = []object{
		handler("/fail"), handler("/close"),
		{"type": "nodes", "token": c.token("watch"), "args": []string{"false", c.of("watch argument")}},
		{"type": "nodes", "token": c.token("watch"), "handler": "false " + c.of("watch script")},
	}
}

// writeConfig writes the configuration of an agent, and returns the arguments that load it.
func (c *cluster) writeConfig(name, edition string) []string {
	cloud := []string{"provider=aws region=r tag_key=k tag_value=v endpoint=http://" + c.backend + "/fail access_key_id=" +
		c.of("AWS key ID") + " secret_access_key=" + c.of(edition+"AWS key") + " session_token=" + c.of(edition+"AWS session")}
	cfg := object{
		"log_level": "trace", "enable_debug": true, "enable_local_script_checks": true, "node_meta": object{"control": control},
		"check_update_interval": "0s", "retry_join": cloud, "auto_config": object{"server_addresses": cloud},
		"acl":       object{"enabled": true, "default_policy": "deny", "enable_token_persistence": true},
		"ports":     object{"expose_min_port": c.ports[1], "expose_max_port": c.ports[1]},
		"telemetry": object{"prometheus_retention_time": "1m"},
		"audit":     object{"enabled": true, "sink": object{"file": object{"type": "file", "path": filepath.Join(c.logs, name+"-audit.json")}}},
		"ui_config": object{"enabled": true, "metrics_proxy": object{"add_headers": []object{{"name": "X-Auth", "value": c.of(edition + "metrics header")}}}},
	}
	c.fromTable(cfg, edition)
	c.definitions(cfg)
	c.watches(cfg, edition)
	if name == "server" {
		cfg["retry_join_wan"] = cloud
		set(cfg, "connect.ca_config", object{"private_key": c.caKey, "leaf_cert_ttl": "48h"})
		set(cfg, "config_entries.bootstrap", c.bootstrapEntries())
		set(cfg, "acl.bootstrap.tokens", c.tokens)
	}
	text, err := json.Marshal(cfg)
	c.must(err)
	file := filepath.Join(c.dir, name+".json")
	c.must(os.WriteFile(file, text, 0o600))
	return []string{"-config-file", file, "-encrypt", c.gossipKey()}
}

func (c *cluster) gossipKey() string {
	const key = "the-gossip-key-of-the-secrets-32"
	c.values["encrypt"] = key // the search also finds it in base64
	c.readable("encrypt", `^auditor .*/v1/operator/keyring`)
	return base64.StdEncoding.EncodeToString([]byte(key))
}

// bootstrapEntries returns config entries with credentials. Callers that may read an entry get them, but no dump shows them.
func (c *cluster) bootstrapEntries() []object {
	headers := object{"add": object{"X-Auth": c.readable("added header", inCatalog)}, "set": object{"Name": c.readable("set header", inCatalog)}}
	jwks := `{"keys":[{"kty":"oct","k":"` + c.readable("local JWKS", inEntries) + `"}]}`
	return []object{
		{"kind": "proxy-defaults", "name": "global", "config": object{"protocol": "http", "custom": c.readable("proxy-defaults config", inDefaults)}},
		{"kind": "jwt-provider", "name": "local", "json_web_key_set": object{"local": object{"jwks": base64.StdEncoding.EncodeToString([]byte(jwks))}}},
		{"kind": "jwt-provider", "name": "remote", "json_web_key_set": object{"remote": object{
			"uri": "http://" + c.backend + "/fail?key=" + c.readable("remote JWKS", inEntries),
		}}},
		{"kind": "inline-certificate", "name": "cert", "certificate": c.cert, "private_key": c.certKey},
		{"kind": "service-router", "name": "web", "routes": []object{{"destination": object{"request_headers": headers}}}},
	}
}
