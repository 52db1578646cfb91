package conventions

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestNightlyResumes runs .ci/nightly with two suites and a stand-in for make, which fails if the file bin/broken names its target.
func TestNightlyResumes(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		".ci/nightly": regexp.MustCompile(`(?m)^all=.*`).ReplaceAllString(read(t, ".ci/nightly"), "all=(crash fuzz)"),
		".gitignore":  "/bin/",
		"bin/make":    "#!/bin/sh\necho $1 >>bin/ran; ! grep -qs $1 bin/broken",
	} {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	const commit = "git add -A; git -c user.name=test -c user.email=test@example.com commit -qm test; "
	for _, step := range []struct {
		why, commands, ran, says string
		passes                   bool
	}{
		{"a part", "git init -q; " + commit + ".ci/nightly crash", "crash", "1 of 1 suites passed", true},
		{"the rest", "echo fuzz >bin/broken; .ci/nightly", "fuzz", "1 of 2 suites passed", false},
		{"a failure is not retried", "rm bin/broken; .ci/nightly", "", "FAILED", false},
		{"a failure is not hidden", ".ci/nightly fuzz", "fuzz", "passed, but failed before", true},
		{"nothing is left", ".ci/nightly", "", "2 of 2 suites passed", true},
		{"uncommitted changes", "touch new; .ci/nightly", "crash fuzz", "+CHANGES", true},
		{"their results are not reused", ".ci/nightly", "crash fuzz", "+CHANGES", true},
		{"another commit", commit + ".ci/nightly", "crash fuzz", "2 of 2 suites passed", true},
	} {
		cmd := exec.Command("sh", "-c", ": >bin/ran; "+step.commands)
		cmd.Dir, cmd.Env = dir, []string{"PATH=" + dir + "/bin:" + os.Getenv("PATH")}
		output, err := cmd.CombinedOutput()
		ran := strings.Join(strings.Fields(read(t, dir+"/bin/ran")), " ")
		if ran != step.ran || !strings.Contains(string(output), step.says) || (err == nil) != step.passes {
			t.Fatalf("%s: ran %q with error %v; want %q, and %q in:\n%s", step.why, ran, err, step.ran, step.says, output)
		}
	}
}
