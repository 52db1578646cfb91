package agenttest

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// program is the import path of the program under test.
const program = "github.com/actor-consul/consul/cmd/consul"

// The flags that all suites share. Each is a path, or empty.
var (
	Binary       = flag.String("binary", "", "test the binary at `PATH`, such as an earlier release, instead of building one")
	Envoy        = flag.String("envoy", "", "the `PATH` of Envoy, for the tests that use it")
	ConsulBinary = flag.String("consul-binary", "", "the `PATH` of HashiCorp Consul 1.16 or earlier, for the tests that use it")
)

// Main is the TestMain for a package that runs agents. It puts the binary under test on the PATH as "consul".
func Main(m *testing.M) {
	flag.Parse()
	status, err := withProgram(m.Run)
	if err != nil {
		fmt.Fprintln(os.Stderr, "agenttest:", err)
		status = 1
	}
	os.Exit(status)
}

func withProgram(run func() int) (status int, err error) {
	dir, err := os.MkdirTemp("", "agenttest")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	if err := install(filepath.Join(dir, "consul")); err != nil {
		return 0, err
	}
	if err := os.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH")); err != nil {
		return 0, err
	}
	return run(), nil
}

// install copies -binary to path. Without that flag it builds the program, with the race detector if the tests have it.
func install(path string) error {
	// Unlike `go build`, `go run` keeps the linked binary in the build cache, so all test packages share one link.
	build := exec.Command("go", "run", "-buildvcs=false", "-exec", "cp")
	if RaceDetector {
		build.Args = append(build.Args, "-race")
	}
	build.Args = append(build.Args, program, path)
	if *Binary != "" {
		build = exec.Command("cp", *Binary, path)
	}
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", build, err, out)
	}
	return nil
}

// DependOnSources keeps `go test` from repeating a cached result after the program has changed. Start and Launch call it.
func DependOnSources(t testing.TB) {
	t.Helper()
	if *Binary != "" {
		return // such a run is never cached, and its machine may lack Go
	}
	if err := readSources(); err != nil {
		t.Fatal(err)
	}
}

// readSources lists the program's source directories. `go test` repeats a cached result unless a file has changed that the test
// process has read while its tests ran. It sees neither what the build reads nor what TestMain reads.
var readSources = sync.OnceValue(func() error {
	module, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}").Output()
	if err != nil {
		return fmt.Errorf("go list -m: %w", err)
	}
	root := strings.TrimSpace(string(module))
	for _, top := range []string{"actors", "cmd", "messages", "supervisor"} {
		err := filepath.WalkDir(filepath.Join(root, top), func(string, fs.DirEntry, error) error { return nil })
		if err != nil {
			return err
		}
	}
	return nil
})
