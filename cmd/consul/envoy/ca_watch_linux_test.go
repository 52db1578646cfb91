package envoy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/agentca/catest"
)

func TestCAFileChangesDuringStart(t *testing.T) {
	read, next := string(catest.New(t, "read").PEM), string(catest.New(t, "next").PEM)
	for name, c := range map[string]struct {
		file    string
		watched bool
	}{
		"unchanged":            {read, true},
		"rotated":              {read + next, true},
		"replaced":             {next, true},
		"empty":                {"", false}, // it may be completed in place, which Envoy would miss
		"byte order mark":      {"\ufeff" + next, false},
		"Windows line endings": {strings.ReplaceAll(read, "\n", "\r\n"), false},
	} {
		file := filepath.Join(t.TempDir(), "ca.pem")
		err := os.WriteFile(file, []byte(c.file), 0o600)
		if err != nil {
			t.Fatal(err)
		}
		a := Agent{TLS: true, CAs: read}
		err = a.WatchCA(file, os.Args[0])
		if (a.CASecretPath != "") != c.watched || (err == nil) != c.watched {
			t.Errorf("%s: the secret is %q with error %v, want watched = %t", name, a.CASecretPath, err, c.watched)
		}
	}
}
