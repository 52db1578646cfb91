package agenttest

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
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
// is set, the test fails instead. `make test` lists the skipped tests by error, so err should be one line with the remedy.
func Require(t testing.TB, err error) {
	t.Helper()
	if os.Getenv("CI") != "" {
		Check(t, err)
	} else if err != nil {
		t.Skip("missing prerequisite:", err) // .ci/summarize looks for this text
	}
}

// RequireProgram requires a program in the PATH.
func RequireProgram(t testing.TB, name string) {
	t.Helper()
	if _, err := exec.LookPath(name); err != nil {
		Require(t, fmt.Errorf("%s is not in the PATH; install it", name))
	}
}

// RequireLoopback requires a loopback address other than 127.0.0.1, which is the only IPv4 one on macOS. Prefer different ports. If
// the address matters, use 127.0.0.2, so that one alias enables all tests.
func RequireLoopback(t testing.TB, ip string) {
	t.Helper()
	ln, err := net.Listen("tcp", at(ip, 0))
	if err == nil {
		Check(t, ln.Close())
		return
	}
	remedy := "run: sudo ip address add " + ip + " dev lo"
	if ip == "::1" {
		remedy = "enable IPv6 on the loopback interface"
	} else if runtime.GOOS != "linux" {
		remedy = "run: sudo ifconfig lo0 alias " + ip
	}
	Require(t, fmt.Errorf("%w; %s", err, remedy))
}
