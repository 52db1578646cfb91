//go:build unix

package dataplane_test

import (
	"bufio"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/actor-consul/consul/messages/wire"
)

// TestStalledAccessLog logs to a FIFO that has no reader yet. The proxy must serve connections, and deliver their lines later.
func TestStalledAccessLog(t *testing.T) {
	free, fifo := ports(t, 3), filepath.Join(t.TempDir(), "access.log")
	if err := unix.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	m := newMesh(t)
	m.add("db", "tcp", free[0], mirror(t))
	m.proxies["db"].Service.Proxy.AccessLogs = wire.AccessLogsConfig{Enabled: true, Type: "file", Path: fifo, TextFormat: "closed"}
	m.add("web", "tcp", free[1], 1, to(m.domain, "db", "tcp", free[2], free[0]))
	m.run()
	reach(t, free[2]).Close()

	reader, err := os.Open(fifo)
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if line, err := bufio.NewReader(reader).ReadString('\n'); line != "closed\n" {
		t.Errorf("the access log has %q, %v", line, err)
	}
}
