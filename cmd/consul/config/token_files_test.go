package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// tokenPlaces holds a definition for each place of a token, and returns that token from the result.
var tokenPlaces = map[string]struct {
	hcl   string
	token func(*Runtime) string
}{
	"service": {`service { name = "a" %s }`, func(rt *Runtime) string { s, _, _ := rt.Registrations(); return s[0].Token }},
	"nested check": {`service { name = "a" %s check { ttl = "1m" %[1]s } }`,
		func(rt *Runtime) string { return rt.Services[0].Checks[0].Token.Reveal() }},
	"sidecar": {`service { name = "a" port = 1 token = "other" connect { sidecar_service { %s } } }`,
		func(rt *Runtime) string { s, _, _ := rt.Registrations(); return s[0].Sidecar.Token }},
	"check": {`check { name = "a" ttl = "1m" %s }`, func(rt *Runtime) string { _, c, _ := rt.Registrations(); return c[0].Token }},
	"watch": {`watches = [{ type = "nodes" args = ["true"] %s }]`, func(rt *Runtime) string { return fmt.Sprint(rt.Handlers[0].Query["token"]) }},
}

func withCredentials(a Args, dir string) Args {
	a.Host.Getenv = func(name string) string { return map[string]string{credentialsVariable: dir}[name] }
	return a
}

func TestTokenFileIsReadAtEachLoad(t *testing.T) {
	dir := t.TempDir()
	for name, place := range tokenPlaces {
		a := withCredentials(args(t, "-dev", "-hcl", fmt.Sprintf(place.hcl, `TokenFile = "$CREDENTIALS_DIRECTORY/t" token = ""`)), dir)
		for content, want := range map[string]string{"hush1\n": "hush1", "\ufeffhush2\r\n": "hush2", "${hush}": "${hush}"} {
			if err := os.WriteFile(filepath.Join(dir, "t"), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
			rt, _, err := Load(a)
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if got := place.token(rt); got != want || strings.Contains(fmt.Sprint(rt), "hush") {
				t.Errorf("%s: the token is %q, want %q, or it is shown", name, got, want)
			}
		}
	}
}

func TestUnusableTokens(t *testing.T) {
	const pasted = "5d0c1f6e-8a55-4a43-9a0e-3c7b6f1d2e90"
	t.Chdir(write(t, map[string]string{"empty": "\r\n", "valid": "hush"}))
	for name, place := range tokenPlaces {
		for keys, want := range map[string]string{
			`token_file = "missing"`:                    "token_file cannot be used: ",
			`token_file = "empty"`:                      "empty is empty",
			`token_file = "$CREDENTIALS_DIRECTORY/t"`:   "add LoadCredential=",
			`token_file = "${CREDENTIALS_DIRECTORY}/t"`: "add LoadCredential=",
			`token_file = ""`:                           "token_file is empty",
			`token_file = ["valid"]`:                    "must be one path",
			`token_file = "` + pasted + `"`:             "not the token itself",
			`token_file = "valid" token = "hush"`:       "cannot be combined with token",
			`token = "${WEB_TOKEN:-hush}"`:              "set token_file to its path",
		} {
			got := loadError(t, "-dev", "-hcl", fmt.Sprintf(place.hcl, keys))
			if !strings.Contains(got, want) || !strings.HasPrefix(got, "-hcl:1: ") || strings.Contains(got, "hush") || strings.Contains(got, pasted) {
				t.Errorf("%s with %s: got %q, want %q", name, keys, got, want)
			}
		}
	}
}

// A check in a service is registered with the service's token, so a different one would have no effect.
func TestTokenFileOfNestedCheck(t *testing.T) {
	t.Chdir(write(t, map[string]string{"a": "one", "b": "two"}))
	for hcl, want := range map[string]string{
		`token_file = "a" check { ttl = "1m" token_file = "b" }`:                     "set the token on the service",
		`check { ttl = "1m" token_file = "b" }`:                                      "set the token on the service",
		`connect { sidecar_service { checks = [{ ttl = "1m" token_file = "b" }] } }`: "set token_file on the sidecar",
		`connect { token_file = "a" }`:                                               `unknown field "token_file"`,
	} {
		if got := loadError(t, "-dev", "-hcl", `service { name = "a" port = 1 `+hcl+" }"); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", hcl, got, want)
		}
	}
	a := args(t, "-dev", "-hcl", `service { name = "a" token = "one" check { ttl = "1m" token_file = "a" } }`)
	for _, a.Host = range []Host{a.Host, AnyHost()} {
		if _, _, err := Load(a); err != nil {
			t.Error(err)
		}
	}
}

func TestUnusableTokenFileIsAWarningForValidation(t *testing.T) {
	for name, place := range tokenPlaces {
		a := args(t, "-dev", "-hcl", fmt.Sprintf(place.hcl, `token_file = "/missing token"`))
		a.Host.Validating = true
		_, warnings, err := Load(a)
		if err != nil || !strings.Contains(fmt.Sprint(warnings), "token_file cannot be used by this user") {
			t.Errorf("%s: %v, %v", name, warnings, err)
		}
		empty := args(t, "-dev", "-hcl", fmt.Sprintf(place.hcl, fmt.Sprintf("token_file = %q", write(t, map[string]string{"t": "\n"})+"/t")))
		empty.Host.Validating = true
		if _, _, err := Load(empty); err == nil {
			t.Errorf("%s: an empty file is valid", name)
		}
		if paths, err := UsedPaths(a.Flags); err != nil || !slices.Contains(paths.Mentioned, "/missing token") {
			t.Errorf("%s: the file is not among the used paths: %v", name, err)
		}
	}
}

func TestUnusableTokenFileSkipsOnlyItsServiceFile(t *testing.T) {
	t.Chdir(write(t, map[string]string{"token": "hush"}))
	a := args(t, "-dev", "-service-dir", write(t, map[string]string{
		"a.hcl": `service { name = "a" token_file = "token" }`, "b.hcl": `service { name = "b" token_file = "missing" }`,
	}))
	for skipped := 1; skipped <= 2; skipped++ { // the second load is a reload, which keeps the service with its token
		rt, _, err := Load(a)
		if err != nil || len(rt.Services) != 1 || rt.Services[0].Token != "hush" || len(rt.SkippedFiles) != skipped {
			t.Fatalf("load %d: %v, %v", skipped, rt, err)
		}
		_ = os.Remove("token")
	}
}

func TestVariablesAsTokens(t *testing.T) {
	for _, token := range []string{"${A}", "${a.b}", "$WEB_TOKEN", "$(cat web.token)", `{{ env "A" }}`, "%TOKEN%"} {
		if !variable().MatchString(token) {
			t.Errorf("%s is accepted", token)
		}
	}
	for _, token := range []string{"", "root", "$ecret", "PA$$WORD", "$2A$10$N9", "a${b}", "${", "100%"} {
		if variable().MatchString(token) {
			t.Errorf("%s is rejected", token)
		}
	}
	for _, k := range Keys() {
		if k.Kind != Secret || !strings.HasPrefix(k.Path, "acl.tokens.") {
			continue
		}
		placeholder := assignment(k.Path, "${TOKEN}")
		if got := loadError(t, "-dev", "-hcl", placeholder); !strings.Contains(got, "set "+k.Path+"_file to") {
			t.Errorf("%s: %s", k.Path, got)
		}
		load(t, "-dev", "-hcl", placeholder, "-hcl", assignment(k.Path, "replaced"))
	}
	if got := loadError(t, "-dev", "-hcl", `auto_config { enabled = true intro_token = "$JWT" }`); !strings.Contains(got, "set auto_config.intro_token_file to") {
		t.Error(got)
	}
	load(t, "-dev", "-enable-local-script-checks", "-hcl", `service { name = "a" meta { token = "${A}" token_file = "x" } check { script = "$CHECK" interval = "1m" } }`)
	_, _, err := LoadSnapshotAgent([]string{write(t, map[string]string{"a.hcl": `snapshot_agent { token = "${A}" login { bearer_token = "${B}" } }`})})
	if got := textOf(err); !strings.Contains(got, "set CONSUL_HTTP_TOKEN_FILE to") || !strings.Contains(got, "set login.bearer_token_file to") {
		t.Error(got)
	}
}

func TestCredentialPaths(t *testing.T) {
	const credential = "$CREDENTIALS_DIRECTORY/x"
	dir := t.TempDir()
	want := filepath.Join(dir, "x")
	for _, k := range Keys() {
		if !strings.HasPrefix(k.Path, "tls.") || !strings.HasSuffix(k.Path, "_file") && !strings.HasSuffix(k.Path, "_path") {
			continue
		}
		a := args(t, "-dev", "-hcl", assignment(k.Path, credential))
		if _, _, err := Load(a); !strings.Contains(textOf(err), k.Path+" cannot be used: CREDENTIALS_DIRECTORY is not set") {
			t.Errorf("%s outside systemd: %v", k.Path, err)
		}
		if rt, _, err := Load(withCredentials(a, dir)); err != nil || rt.resolved(&k) != want {
			t.Errorf("%s is not expanded: %v", k.Path, err)
		}
	}
	a := args(t, "-dev", "-hcl", strings.NewReplacer("CHECK", `check { http = "https://a" interval = "1m" tls_cert_file = "/c" tls_key_file = "`+credential+`" }`, "PATH", credential).Replace(
		`service { name = "a" port = 1 meta { key_file = "PATH" } CHECK connect { sidecar_service { CHECK } } }
		connect { ca_config { KeyFile = "PATH" } }`))
	rt, _, err := Load(withCredentials(a, dir))
	if err != nil {
		t.Fatal(err)
	}
	services, _, _ := rt.Registrations()
	if s := services[0]; s.Checks[0].Run.TLSKeyFile != want || s.Sidecar.Checks[0].Run.TLSKeyFile != want || s.Service.Meta["key_file"] != credential ||
		rt.settings["connect.ca_config"].value.(map[string]any)["KeyFile"] != want {
		t.Errorf("wrong paths in %v", rt)
	}
	a.Host = AnyHost()
	if _, _, err := Load(a); err != nil {
		t.Errorf("not valid for another machine: %v", err)
	}
	t.Setenv(credentialsVariable, dir)
	s, _, err := LoadSnapshotAgent([]string{write(t, map[string]string{
		"a.hcl": fmt.Sprintf(`snapshot_agent { key_file = %q login { bearer_token_file = %[1]q } }`, credential),
	})})
	if err != nil || s.KeyFile != want || s.Login.BearerTokenFile != want {
		t.Errorf("the snapshot agent has %+v, %v", s, err)
	}
}
