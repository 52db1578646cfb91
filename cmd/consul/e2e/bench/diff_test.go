//go:build bench

package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestBenchDiff times the commands for a directory with a file for each key and config entry.
func TestBenchDiff(t *testing.T) {
	for _, keys := range []int{10_000, 100_000} {
		t.Run(fmt.Sprint(keys), func(t *testing.T) {
			a, dir := startServer(t, agenttest.Options{}), t.TempDir()
			save := func(path, format string, n int) {
				path = filepath.Join(dir, path)
				agenttest.Check(t, os.MkdirAll(filepath.Dir(path), 0o700))
				agenttest.Check(t, os.WriteFile(path, fmt.Appendf(nil, format, n), 0o600))
			}
			for i := range keys {
				save(fmt.Sprintf("kv/team%d/app%d/key%d", i%20, i%500, i), "%0100d", i)
			}
			for i := range keys / 80 { // four entries each
				for kind, fields := range map[string]string{
					"service-defaults":   `Protocol = "http"`,
					"service-resolver":   `Subsets { v1 { Filter = "Service.Meta.version == 1" } }`,
					"service-router":     `Routes = [{ Match { HTTP { PathPrefix = "/v1" } }, Destination { ServiceSubset = "v1" } }]`,
					"service-intentions": `Sources = [{ Name = "gateway", Action = "allow" }]`,
				} {
					save(fmt.Sprintf("config/s%d/%s.hcl", i, kind), fmt.Sprintf("Kind = %q\nName = \"s%%d\"\n%s", kind, fields), i)
				}
			}
			measure := func(what string, runs, want int, args ...string) {
				var took []time.Duration
				for range runs {
					start := time.Now()
					if _, stderr, status := a.Consul(args...); status != want {
						t.Fatalf("%s exits with %d: %s", what, status, stderr)
					}
					took = append(took, time.Since(start))
				}
				slices.Sort(took)
				fmt.Printf("%d keys, %d entries: %-26s %6.2f s\n", keys, keys/20, what, took[runs/2].Seconds())
			}
			measure("diff with an empty cluster", 3, 2, "diff", "-prune", dir)
			measure("apply", 1, 0, "apply", "-prune", dir)
			measure("diff without differences", 3, 0, "diff", "-prune", dir)
			measure("export", 1, 0, "export", t.TempDir())
		})
	}
}
