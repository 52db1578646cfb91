package agenttest

import (
	"os"
	"testing"
)

// Check stops the test if err is not nil.
func Check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Require skips the test if err reports a missing prerequisite, such as root or network namespaces. If the environment variable CI
// is set, the test fails instead.
func Require(t testing.TB, err error) {
	t.Helper()
	if os.Getenv("CI") != "" {
		Check(t, err)
	} else if err != nil {
		t.Skip(err)
	}
}
