package envoy

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/mesh/envoyversion"
	"github.com/actor-consul/consul/actors/lib/pki/agentca/catest"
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
		err = a.WatchCA(file, os.Args[0], "")
		if (a.CASecretPath != "") != c.watched || (err == nil) != c.watched {
			t.Errorf("%s: the secret is %q with error %v, want watched = %t", name, a.CASecretPath, err, c.watched)
		}
	}
}

func TestCAFileLocations(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	pem, dir := catest.New(t, "ca").PEM, t.TempDir()
	shm, err := os.MkdirTemp("/dev/shm", "ca") //nolint:usetesting // The file system is what is tested.
	if err != nil {
		t.Skipf("needs /dev/shm: %v", err)
	}
	defer os.RemoveAll(shm)
	must(os.MkdirAll(dir+"/releases/1", 0o700))
	for _, file := range []string{shm + "/ca.pem", dir + "/plain.pem", dir + "/unlinked.pem", dir + "/\xff.pem", dir + "/releases/ca.pem"} {
		must(os.WriteFile(file, pem, 0o600))
	}
	for link, to := range map[string]string{"plain-link": "plain.pem", "shm-link": shm + "/ca.pem", "shm-dir": shm, "current": "releases/1"} {
		must(os.Symlink(to, dir+"/"+link))
	}
	linked, err := os.Open(dir + "/plain.pem")
	must(err)
	defer linked.Close()
	unlinked, err := os.Open(dir + "/unlinked.pem")
	must(err)
	defer unlinked.Close()
	must(os.Remove(unlinked.Name()))
	must(os.Symlink(fmt.Sprint("/dev/fd/", unlinked.Fd()), dir+"/fd-link"))
	t.Chdir(dir + "/current")
	for _, c := range []struct {
		file    string
		version envoyversion.Version
		watched bool
	}{
		{dir + "/plain.pem", "1.36.2", true},
		{dir + "/plain-link", "1.36.2", true},
		{"../ca.pem", "1.36.2", true},
		{shm + "/ca.pem", "1.39.0", true},
		{shm + "/ca.pem", "1.38.3", false},
		{shm + "/ca.pem", "", false},
		{dir + "/shm-link", "1.38.3", false},
		{dir + "/shm-dir/ca.pem", "1.38.3", false},
		{fmt.Sprint("/proc/self/fd/", unlinked.Fd()), "1.40.0", false},
		{fmt.Sprint("/dev/fd/", linked.Fd()), "1.40.0", false},
		{dir + "/fd-link", "1.40.0", false},
		{dir + "/\xff.pem", "1.40.0", false},
	} {
		a := Agent{TLS: true, CAs: string(pem)}
		err := a.WatchCA(c.file, os.Args[0], c.version)
		if (a.CASecretPath != "") != c.watched || (err == nil) != c.watched {
			t.Errorf("%+v: the secret is %q with error %v", c, a.CASecretPath, err)
		}
	}
}
