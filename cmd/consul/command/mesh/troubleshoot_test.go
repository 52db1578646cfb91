package mesh

import (
	"bytes"
	"encoding/base64"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/hashicorp/memberlist"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

func TestTroubleshootPorts(t *testing.T) {
	closed, open := strconv.Itoa(agenttest.FreePort(t)), strconv.Itoa(agenttest.FreePort(t))
	ln, err := net.Listen("tcp", "127.0.0.1:"+open)
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	want := "TCP: Port " + open + " on 127.0.0.1 is open.\nTCP: Port " + closed + " on 127.0.0.1 is closed, unreachable, or the connection timed out.\n"
	for _, tt := range []struct{ env, host, err string }{
		{host: "127.0.0.1"},
		{env: "127.0.0.1:1"},
		{env: "http://127.0.0.1:1/consul/"},
		{env: "127.0.0.1"},
		{env: "unix:///run/consul.sock", err: "needs -host: CONSUL_HTTP_ADDR is a unix socket"},
	} {
		t.Setenv("CONSUL_HTTP_ADDR", tt.env)
		var stdout, stderr bytes.Buffer
		status := Commands.Run([]string{"troubleshoot", "ports", "-host=" + tt.host, "-ports=" + open + ", " + closed}, &stdout, &stderr)
		if tt.err != "" {
			if status != 1 || !strings.Contains(stderr.String(), tt.err) {
				t.Errorf("%+v: exit status %d, stderr %q", tt, status, &stderr)
			}
		} else if status != 0 || stdout.String() != want {
			t.Errorf("%+v: exit status %d, stdout %q, stderr %q; want %q", tt, status, &stdout, &stderr, want)
		}
	}
}

func TestTroubleshootUDP(t *testing.T) {
	key := bytes.Repeat([]byte{7}, 32)
	encoded := base64.StdEncoding.EncodeToString(key)
	for _, tt := range []struct {
		key        []byte
		file, want string
	}{{nil, "", "responds"}, {key, encoded + "\n", "responds"}, {key, `["` + encoded + `"]`, "responds"}, {key, "", "needs -gossip-key-file"}, {key, "[]", "neither a key"}} {
		cfg := memberlist.DefaultLocalConfig()
		cfg.BindAddr, cfg.BindPort, cfg.SecretKey, cfg.LogOutput = "127.0.0.1", 0, tt.key, io.Discard
		pool, err := memberlist.Create(cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = pool.Shutdown() })
		args := []string{"troubleshoot", "ports", "-host=127.0.0.1", "-ports=" + strconv.Itoa(cfg.BindPort) + "/udp"}
		if tt.file != "" {
			path := filepath.Join(t.TempDir(), "key")
			if err := os.WriteFile(path, []byte(tt.file), 0o600); err != nil {
				t.Fatal(err)
			}
			args = append(args, "-gossip-key-file="+path)
		}
		var stdout, stderr bytes.Buffer
		if Commands.Run(args, &stdout, &stderr); stdout.Len() > 0 || !strings.Contains(stderr.String(), tt.want) {
			t.Errorf("key file %q: stdout %q, stderr %q; want %q", tt.file, &stdout, &stderr, tt.want)
		}
	}
}
