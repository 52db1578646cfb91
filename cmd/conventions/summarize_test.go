package conventions

import (
	"os/exec"
	"strings"
	"testing"
)

// TestSummarize checks that the output of `make test` hides neither a failure nor a missing prerequisite.
func TestSummarize(t *testing.T) {
	const (
		passed  = "=== RUN   TestA\n    a_test.go:1: detail\n--- PASS: TestA (0.00s)\n"
		long    = "=== RUN   TestB\n    a_test.go:2: a long test\n--- SKIP: TestB (0.00s)\n"
		skipped = "=== RUN   TestC/x\n    a_test.go:3: missing prerequisite: install dig\n    --- SKIP: TestC/x (0.00s)\n"
		list    = "\nSkipped in whole or in part. Add the prerequisite, then run make test ARGS=-count=1:\n- install dig\n    TestC\n"
		ok      = "ok  \tp\t(cached)\n"
		failure = "    a_test.go:4: wrong\n--- FAIL: TestD (0.00s)\nFAIL\nFAIL\tp\t0.1s\n"
		crash   = "panic: oops\n\ngoroutine 1\nFAIL\tp\t0.1s\n"
	)
	script := read(t, ".ci/summarize") // so that a change invalidates the cached result
	for name, tt := range map[string]struct{ output, status, want string }{
		"passed":           {passed + long + "PASS\n" + ok, "0", ok},
		"skipped":          {skipped + skipped + ok + passed + ok, "0", ok + ok + list},
		"parallel_failure": {"=== RUN   TestD\n" + passed + skipped + "=== NAME  TestD\n" + failure, "1", failure + list},
		"panic":            {passed + crash, "1", crash},
		"cut_off":          {"=== RUN   TestA\nlast", "2", "last\n"},
	} {
		cmd := exec.Command("sh", "-c", script, "summarize", "sh", "-c", "cat; exit "+tt.status)
		cmd.Stdin = strings.NewReader(tt.output)
		got, err := cmd.CombinedOutput()
		if string(got) != tt.want || (err == nil) != (tt.status == "0") {
			t.Errorf("%s: got %q, %v; want %q, exit status %s", name, got, err, tt.want, tt.status)
		}
	}
}
