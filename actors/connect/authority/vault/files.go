package vault

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
)

// The CA configuration names files on the leader, and any token with operator:write can change it.

// usualSecretDirs are the directories where Kubernetes and container runtimes mount secrets.
var usualSecretDirs = []string{"/var/run/secrets", "/run/secrets"}

// CheckLoginFiles returns an error if the login would send Vault a file from outside the usual secret directories and dirs.
// stored is the configuration in effect, or nil. Its files stay allowed for its address.
func (c *Client) CheckLoginFiles(dirs []string, stored map[string]any) error {
	if c.login == nil {
		return nil
	}
	var allowed []string
	if before, err := readSettings(stored); err == nil && before.login != nil && before.address == c.address {
		allowed = slices.Collect(maps.Values(before.login.files))
	}
	dirs = slices.Concat(usualSecretDirs, dirs)
	for _, param := range slices.Sorted(maps.Keys(c.login.files)) {
		path := c.login.files[param]
		if !slices.Contains(allowed, path) && !slices.ContainsFunc(dirs, func(dir string) bool { return resolvesInto(dir, path) }) {
			return fmt.Errorf("the Vault login may not read its %s from %q, because that is not a file in %s: "+
				"move the file, or add its directory to connect.vault_secret_dirs on every server", param, path, strings.Join(dirs, " or "))
		}
	}
	return nil
}

// resolvesInto reports whether path exists inside dir, both as written and after following symbolic links.
func resolvesInto(dir, path string) bool {
	if slices.Contains(strings.Split(filepath.ToSlash(path), "/"), "..") || !contains(dir, path) {
		return false
	}
	realDir, dirErr := filepath.EvalSymlinks(dir)
	realPath, pathErr := filepath.EvalSymlinks(path)
	return dirErr == nil && pathErr == nil && contains(realDir, realPath)
}

func contains(dir, path string) bool {
	rest, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rest)
}

// readFile reads a regular file of limited size. A device or a pipe could block the leader, or exhaust its memory.
func readFile(path string) ([]byte, error) {
	if info, err := os.Stat(path); err != nil {
		return nil, err
	} else if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	return textfile.ReadCredential(path)
}
