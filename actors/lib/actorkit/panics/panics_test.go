package panics

import (
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func writeToNilMap() {
	var m map[int]int
	m[0]++ //nolint:staticcheck // the panic is the point
}

func panicElsewhere() { panic("boom") }

func TestLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.InfoLevel)
		log := zap.New(core)
		run := func(f func()) {
			defer func() { Log(log, "a request failed", recover()) }()
			f()
		}
		for range 3 {
			run(writeToNilMap)
		}
		run(panicElsewhere)
		time.Sleep(time.Minute)
		run(writeToNilMap)
		lines := logs.All()
		if len(lines) != 3 || lines[1].Message != "a request failed: boom" || lines[2].ContextMap()["suppressed"] != int64(2) {
			t.Fatalf("the log has %v; want each site once, and then the number of suppressed lines", lines)
		}
		if stack := lines[0].ContextMap()["stack"].(string); lines[0].Level != zap.ErrorLevel || !strings.Contains(stack, "writeToNilMap") {
			t.Errorf("level %v, stack:\n%s", lines[0].Level, stack)
		}
	})
}

func TestError(t *testing.T) {
	defer func() {
		if err := Error(recover()); !regexp.MustCompile(`nil map \(panic in panics.writeToNilMap, panics_test.go:\d+\)$`).MatchString(err.Error()) {
			t.Errorf("the error is %q", err)
		}
	}()
	defer func() { panic(recover()) }() // the first panic counts
	writeToNilMap()
}
