package vault

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/util/redirect"
)

func loginConfig(address, method, param, path string) fields {
	return fields{"Address": address, "RootPKIPath": "root", "IntermediatePKIPath": "dc1",
		"AuthMethod": fields{"Type": method, "Params": fields{"role": "r", "role_id": "r", param: path}}}
}

func TestCheckLoginFiles(t *testing.T) {
	const address = "https://vault:8200"
	base := t.TempDir()
	secrets, other := filepath.Join(base, "secrets"), filepath.Join(base, "secrets-of-others")
	inside, outside := filepath.Join(secrets, "jwt"), filepath.Join(other, "jwt")
	if err := errors.Join(
		os.Mkdir(secrets, 0o700), os.Mkdir(other, 0o700), os.WriteFile(inside, nil, 0o600), os.WriteFile(outside, nil, 0o600),
		os.Symlink("jwt", filepath.Join(secrets, "near")), os.Symlink(outside, filepath.Join(secrets, "far")),
	); err != nil {
		t.Fatal(err)
	}
	for method, param := range map[string]string{"kubernetes": "token_path", "jwt": "path", "approle": "secret_id_file_path"} {
		for name, tt := range map[string]struct {
			path    string
			stored  fields
			allowed bool
		}{
			"inside":                     {path: inside, allowed: true},
			"link within":                {path: filepath.Join(secrets, "near"), allowed: true},
			"link out":                   {path: filepath.Join(secrets, "far")},
			"directory with same prefix": {path: outside},
			"dots":                       {path: secrets + "/../secrets-of-others/jwt"},
			"dots from a usual one":      {path: "/run/secrets/../.." + outside},
			"relative":                   {path: "files.go"},
			"stored":                     {path: outside, stored: loginConfig(address, method, param, outside), allowed: true},
			"stored for another address": {path: outside, stored: loginConfig("https://old:8200", method, param, outside)},
			"another file is stored":     {path: outside, stored: loginConfig(address, method, param, outside+"2")},
		} {
			c, err := New(loginConfig(address, method, param, tt.path))
			if err != nil {
				t.Fatal(err)
			}
			if err := c.CheckLoginFiles([]string{secrets}, tt.stored); (err == nil) != tt.allowed {
				t.Errorf("%s, %s: got %v, want allowed: %v", method, name, err, tt.allowed)
			}
		}
	}
}

func TestCAFileMustBeRegular(t *testing.T) {
	config := loginConfig("https://vault:8200", "cert", "name", "n")
	config["CAFile"] = os.DevNull
	if _, err := New(config); err == nil || !strings.Contains(err.Error(), "not a regular file") {
		t.Errorf("got %v, want an error about the device", err)
	}
}

func TestRedirectKeepsTLS(t *testing.T) {
	plain := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the token %q was sent without TLS", r.Header.Get("X-Vault-Token"))
	}))
	defer plain.Close()
	active := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("{}")) }))
	defer active.Close()
	for target, want := range map[string]error{active.URL: nil, plain.URL: redirect.ErrDowngrade} {
		standby := httptest.NewTLSServer(http.RedirectHandler(target, http.StatusTemporaryRedirect))
		defer standby.Close()
		c, err := New(fields{"Address": standby.URL, "Token": "t", "TLSSkipVerify": true, "RootPKIPath": "root", "IntermediatePKIPath": "dc1"})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.RenewToken(t.Context()); !errors.Is(err, want) {
			t.Errorf("redirect to %s: got %v, want %v", target, err, want)
		}
	}
}
