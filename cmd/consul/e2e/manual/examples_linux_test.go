package manual

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// stepTimeout is how long a command that waits or keeps running may take to give the result that the page shows.
const stepTimeout = 45 * time.Second

// quickPages are part of `make test`. Readers paste them whole, so no command of theirs is repeated.
var quickPages = []string{"README.md", "docs/getting-started.md"}

// otherPrograms matches the programs that examples use besides consul and the basic Unix tools.
var otherPrograms = regexp.MustCompile(`\b(age-keygen|curl|dig|jq|make|openssl|python3)\b`)

func TestMain(m *testing.M) {
	if slices.Contains(os.Args, shellArg) {
		fmt.Fprintln(os.Stderr, becomeShell())
		os.Exit(1)
	}
	agenttest.Main(m)
}

func TestExamples(t *testing.T) {
	agenttest.DependOnSources(t)
	var commands atomic.Int64
	pages, skipped := 0, 0
	t.Cleanup(func() {
		t.Logf("ran %d commands of %d pages; %d blocks are marked as not run", commands.Load(), pages, skipped)
	})
	for _, path := range pagePaths(t) {
		name := strings.TrimPrefix(path, root+"/")
		p, err := readPage(path)
		if err != nil {
			t.Error(err)
			continue
		}
		skipped += p.skipped
		if name == integrationsPage || !slices.ContainsFunc(p.steps, isCommand) {
			continue
		}
		pages++
		t.Run(strings.ReplaceAll(name, "/", "_"), func(t *testing.T) {
			if !slices.Contains(quickPages, name) {
				tier.Long(t)
			} else if slices.ContainsFunc(p.steps, func(s step) bool { return s.waits }) {
				t.Error("the page has a comment that makes the test wait; use a command that also makes the reader wait")
			}
			t.Parallel()
			play(t, slices.Concat(p.before, p.steps), sharedProcesses)
			commands.Add(int64(len(slices.DeleteFunc(p.steps, func(s step) bool { return !isCommand(s) }))))
		})
	}
}

func isCommand(s step) bool { return s.command != "" }

func pagePaths(t *testing.T) (all []string) {
	for _, pattern := range []string{"README.md", "docs/*.md", "docs/guides/*.md", "docs/guides/*/*.md"} {
		found, err := filepath.Glob(root + "/" + pattern)
		check(t, err)
		all = append(all, found...)
	}
	return all
}

func play(t *testing.T, steps []step, level isolation) {
	for _, s := range steps {
		for _, program := range otherPrograms.FindAllString(s.command, -1) {
			agenttest.RequireProgram(t, program)
		}
	}
	dir := newClone(t)
	sh := startShell(t, dir, level)
	for _, s := range steps {
		if isCommand(s) {
			runStep(t, sh, s)
			continue
		}
		path := filepath.Join(dir, s.file)
		check(t, os.MkdirAll(filepath.Dir(path), 0o755))
		check(t, os.WriteFile(path, []byte(s.text), 0o644))
	}
	for _, job := range sh.jobs {
		if output := readFile(t, job); strings.Contains(output, "\npanic: ") || strings.Contains(output, "DATA RACE") {
			t.Errorf("a background command printed:\n%s", output)
		}
	}
}

// newClone returns a directory that looks like a clone after `make build`.
func newClone(t *testing.T) string {
	dir := t.TempDir()
	binary, err := exec.LookPath("consul")
	check(t, err)
	check(t, os.Mkdir(filepath.Join(dir, "bin"), 0o755))
	check(t, os.Symlink(binary, filepath.Join(dir, "bin", "consul")))
	check(t, os.Mkdir(filepath.Join(dir, ".ci"), 0o755))
	for _, file := range []string{"Makefile", ".ci/suites.mk"} {
		check(t, os.WriteFile(filepath.Join(dir, file), []byte(readFile(t, root+"/"+file)), 0o644))
	}
	// On a terminal, curl shows no progress meter.
	check(t, os.WriteFile(filepath.Join(dir, ".curlrc"), []byte("no-progress-meter\n"), 0o644))
	return dir
}

func runStep(t *testing.T, sh *shell, s step) {
	t.Helper()
	retry := time.NewTicker(200 * time.Millisecond)
	defer retry.Stop()
	deadline := time.Now().Add(stepTimeout)
	file, succeeded := sh.run(t, s.command, s.background)
	first := readFile(t, file)
	for output := first; !s.accepts(output, succeeded); output = readFile(t, file) {
		if !s.waits && !s.background {
			t.Fatalf("%s: $ %s\n--- the page shows:\n%s--- output (succeeded: %v):\n%s\n"+
				"If the result is meant to take a moment, add <!-- waits: PART OF THE COMMAND --> above the block.\n%s",
				s.at, s.command, s.output, succeeded, output, sh.jobLogs(t))
		}
		if now := <-retry.C; now.After(deadline) {
			t.Fatalf("%s: $ %s\n--- the page shows:\n%s--- first output:\n%s\n--- last output (succeeded: %v):\n%s\n%s",
				s.at, s.command, s.output, first, succeeded, output, sh.jobLogs(t))
		}
		if !s.background {
			file, succeeded = sh.run(t, s.command, false)
		}
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	check(t, err)
	return string(text)
}

var check = agenttest.Check
