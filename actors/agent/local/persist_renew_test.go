package local

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// TestResultFiles saves a series of results. Each must be readable, and only a result that fits may keep the file.
func TestResultFiles(t *testing.T) {
	dir, key := t.TempDir(), recordKey{kindResult, "c"}
	p, _, _ := openPersister(t, dir)
	mustSave(t, p, checkRecord("c", ""))
	var before os.FileInfo
	for i, step := range []struct {
		status, output string
		inPlace        bool
	}{
		{"passing", "", false}, {"passing", "a longer output", true}, {"passing", "short", true}, {"critical", "short", true},
		{"critical", strings.Repeat("x", sectorSize), false}, {"critical", "", false}, {"critical", "again", true},
	} {
		mustSave(t, p, record{recordKey: key, result: &reportedResult{status: step.status, output: step.output, expires: noon}})
		info, err := os.Stat(p.path(key))
		if err != nil {
			t.Fatal(err)
		}
		if inPlace := before != nil && os.SameFile(before, info); inPlace != step.inPlace {
			t.Errorf("step %d: written in place: %t", i, inPlace)
		}
		before = info
		_, all, problems := openPersister(t, dir)
		if got := all[len(all)-1].result; len(problems) > 0 || got.status != step.status || got.output != step.output {
			t.Errorf("step %d: read %+v, with the problems %v", i, got, problems)
		}
	}
}

// TestResultBatchReplacesFiles checks that a batch of new statuses does not take the path that syncs each file.
func TestResultBatchReplacesFiles(t *testing.T) {
	p, _, _ := openPersister(t, t.TempDir())
	mustSave(t, p, checkRecord("a", ""), checkRecord("b", ""))
	var saved []os.FileInfo
	for _, status := range []string{"passing", "critical"} {
		result := &reportedResult{status: status, expires: noon}
		a, b := record{recordKey: recordKey{kindResult, "a"}, result: result}, record{recordKey: recordKey{kindResult, "b"}, result: result}
		mustSave(t, p, a, b)
		info, err := os.Stat(p.path(a.recordKey))
		if err != nil {
			t.Fatal(err)
		}
		saved = append(saved, info)
	}
	if os.SameFile(saved[0], saved[1]) {
		t.Error("the file was written in place")
	}
}

// TestConfiguredRecordsLeaveNoFiles replaces a saved service with a configured one, also within one save.
func TestConfiguredRecordsLeaveNoFiles(t *testing.T) {
	saved, configured := serviceRecord("w", 1), serviceRecord("w", 2)
	configured.fromConfig = true
	for _, saves := range [][][]record{{{saved}, {configured}}, {{saved, configured}}, {{configured}}} {
		dir := t.TempDir()
		p, _, _ := openPersister(t, dir, configured)
		for _, records := range saves {
			mustSave(t, p, records...)
		}
		if left := files(t, dir); len(left) > 0 || !HasRun(dir) {
			t.Errorf("after %q: files %q, HasRun %t", names(slices.Concat(saves...)), left, HasRun(dir))
		}
	}
}
