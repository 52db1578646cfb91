package local

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// TestResultFiles saves a series of results. Each must be readable, and only a renewal that fits may keep the file.
func TestResultFiles(t *testing.T) {
	dir, key := t.TempDir(), recordKey{kindResult, "c"}
	p, _, _ := openPersister(t, dir)
	mustSave(t, p, checkRecord("c", ""))
	var before os.FileInfo
	for i, step := range []struct {
		status, output string
		inPlace        bool
	}{
		{"passing", "", false}, {"passing", "a longer output", true}, {"passing", "short", true}, {"critical", "short", false},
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
