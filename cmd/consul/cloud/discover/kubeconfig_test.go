//go:build unix

package discover

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// TestPluginPath checks that a plugin's relative path starts at the kubeconfig's directory, and that a bare name is found in PATH.
func TestPluginPath(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"kube/bin/token", "kube/token", "path/token", "work/bin/token"} {
		path := writeFile(t, filepath.Join(dir, name), fmt.Sprintf("#!/bin/sh\necho '{\"status\":{\"token\":%q}}'\n", name))
		if err := os.Chmod(path, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+"/path")
	for _, tt := range []struct{ cwd, kubeconfig, command, want string }{
		{"work", dir + "/kube/config", "./bin/token", "kube/bin/token"},
		{"work", "../kube/config", "bin/token", "kube/bin/token"},
		{"kube", "config", "./token", "kube/token"},
		{"kube", "config", "token", "path/token"},
		{"work", dir + "/kube/config", dir + "/path/token", "path/token"},
	} {
		t.Chdir(filepath.Join(dir, tt.cwd))
		writeFile(t, tt.kubeconfig, fmt.Sprintf(`{current-context: c, contexts: [{name: c, context: {cluster: k, user: u}}],
  clusters: [{name: k, cluster: {server: "https://unused.test"}}], users: [{name: u, user: {exec: {command: %q}}}]}`, tt.command))
		if c, err := openCluster(t.Context(), tt.kubeconfig); err != nil {
			t.Errorf("%+v: %v", tt, err)
		} else if c.token != tt.want {
			t.Errorf("%+v: ran %s", tt, c.token)
		}
	}
}
