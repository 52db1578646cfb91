//go:build !windows && !plan9

package logs

import (
	"net"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/messages"
)

// TestSyslog logs to a syslog server of the test, and compares priority and text.
func TestSyslog(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "log")
	server, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	const local3 = 19
	out, err := OpenSyslog(SyslogOptions{Facility: local3, Network: "unixgram", Address: socket})
	if err != nil {
		t.Fatal(err)
	}
	log, _ := NewLogger(Options{Level: messages.TraceLevel, Syslog: out})
	log = log.Named("agent")
	log.Log(messages.TraceLevel, "one")
	log.Debug("two")
	log.Info("three", zap.Int("n", 3))
	log.Warn("four")
	log.Error("five")
	for _, want := range [][2]string{
		{"<159>", "agent: one\n"}, {"<158>", "agent: two\n"}, {"<157>", "agent: three n=3\n"}, {"<156>", "agent: four\n"}, {"<155>", "agent: five\n"},
	} {
		packet := make([]byte, 1<<10)
		n, err := server.Read(packet)
		if err != nil {
			t.Fatal(err)
		}
		got := string(packet[:n])
		if !strings.HasPrefix(got, want[0]) || !strings.Contains(got, " consul[") || !strings.HasSuffix(got, "]: "+want[1]) {
			t.Errorf("syslog has received %q, want %q", got, want)
		}
	}
}

// TestLateSyslog checks the warning while syslog is down, and the lines that it receives afterwards.
func TestLateSyslog(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "log")
	out, err := OpenSyslog(SyslogOptions{Network: "unixgram", Address: socket})
	if err != nil {
		t.Fatal(err)
	}
	stderr := new(strings.Builder)
	d := NewDestinations(stderr, false)
	log, _ := NewLogger(Options{Syslog: d.Syslog(out)})
	log.Info("one")
	log.Info("two")
	d.Flush()
	if got := stderr.String(); strings.Count(got, "start it, or remove enable_syslog") != 1 {
		t.Errorf("standard error has %q, want one warning", got)
	}
	server, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	log.Info("three")
	d.Flush()
	for _, want := range []string{"destination=syslog lines=2\n", "three\n"} {
		packet := make([]byte, 1<<10)
		n, err := server.Read(packet)
		if err != nil || !strings.HasSuffix(string(packet[:n]), want) {
			t.Fatalf("syslog has received %q, want %q: %v", packet[:n], want, err)
		}
	}
}
