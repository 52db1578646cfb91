package container

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCheckAccess(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	err := errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o755), os.Mkdir("closed", 0o700), os.Mkdir("data", 0o700),
		os.Symlink("closed/open.pem", "link.pem"))
	for name, mode := range map[string]os.FileMode{
		"open.hcl": 0o644, "closed.hcl": 0o600, "open.pem": 0o644, "closed.pem": 0o600, "closed/open.pem": 0o644, "data/key.pem": 0o600, "check.sh": 0o744,
	} {
		err = errors.Join(err, os.WriteFile(name, nil, mode), os.Chmod(name, mode))
	}
	if err != nil {
		t.Fatal(err)
	}
	other := user{uid: os.Getuid() + 1, gid: os.Getgid() + 1}
	const script = `-enable-local-script-checks -hcl check{name="c",interval="1s",args=["./check.sh"]}`
	for flags, want := range map[string]string{
		`-config-file open.hcl -hcl key_file="open.pem"`:    "<nil>",
		`-hcl key_file="data/key.pem" -log-file data/a.log`: "<nil>",
		`-secure -server -bootstrap`:                        "<nil>",
		`-config-file closed.hcl`:                           "cannot read closed.hcl",
		`-config-dir .`:                                     "cannot read closed.hcl",
		`-hcl key_file="closed.pem"`:                        "cannot read closed.pem",
		`-hcl key_file="closed/open.pem"`:                   "cannot read closed/open.pem",
		`-hcl key_file="link.pem"`:                          "cannot read link.pem",
		`-hcl encrypt_file="closed.pem"`:                    "cannot read closed.pem",
		`-join-token-file closed.pem`:                       "cannot read closed.pem",
		script:                                              "cannot read ./check.sh",
		`-log-file a.log`:                                   "cannot write a.log",
		`-hcl addresses{http="unix://a.sock"}`:              "cannot write a.sock",
		`-data-dir elsewhere`:                               "does not own elsewhere",
	} {
		got := fmt.Sprint(other.checkAccess(strings.Fields("-data-dir data "+flags), filepath.Join(dir, "data"), nil))
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", flags, got, want)
		}
	}
}
