package platforms

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestPage follows Consul's guide "Run the Agent".
func TestPage(t *testing.T) {
	t.Parallel()
	a := start(t, agenttest.Options{Name: "n1", Args: agenttest.Bootstrap()})
	a.AwaitOutput(`Server: true \(bootstrap: true\)`)
	a.AwaitOutput("New leader elected: n1")
	a.AwaitOutput("member 'n1' joined, marking health alive")
	a.AwaitRegistered(1)
	wantContains(t, consul(t, a, "members"), "n1  "+a.LANAddr+"  alive  role=consul,dc=dc1,")
	wantContains(t, get(t, a, "catalog/nodes"), `"Node":"n1","Address":"127.0.0.1"`)
	wantResolves(t, a, "udp")
	wantResolves(t, a, "tcp")

	agenttest.Check(t, interrupt(a.Pid()))
	status := a.Wait()
	if status != 0 {
		t.Errorf("exit status %d after Ctrl-C", status)
	}
	wantContains(t, a.Output(), "EventMemberLeave: n1 127.0.0.1")
}

// TestRestart reads a snapshot, the Raft log and a registration's file after a kill, and again after a graceful leave.
func TestRestart(t *testing.T) {
	t.Parallel()
	a := startServer(t)
	consul(t, a, "kv", "put", "in-snapshot", "1")
	consul(t, a, "snapshot", "save", filepath.Join(tempDir(t), "backup"))
	consul(t, a, "kv", "put", "in-log", "2")
	consul(t, a, "services", "register", "-name", "web", "-port", "80")
	leave := func() {
		consul(t, a, "leave")
		a.Wait()
	}
	for _, stop := range []func(){a.Kill, leave} {
		stop()
		a.Restart()
		a.AwaitRegistered(1)
		wantContains(t, consul(t, a, "kv", "get", "-recurse"), "in-log:2\nin-snapshot:1\n")
		wantContains(t, get(t, a, "agent/service/web"), `"Port":80,`)
	}
}

// TestLongDatagrams exceeds the read buffers. Unix truncates such a datagram, but Windows also returns an error.
func TestLongDatagrams(t *testing.T) {
	t.Parallel()
	a := startServer(t)
	conn, err := net.Dial("udp", a.DNSAddr)
	agenttest.Check(t, err)
	defer conn.Close()
	agenttest.Check(t, conn.(*net.UDPConn).SetWriteBuffer(1<<17)) // on macOS, it limits a datagram's size
	for _, size := range []int{4096, 4097, 65507, 4097} {
		_, err = conn.Write(make([]byte, size))
		agenttest.Check(t, err)
		wantResolves(t, a, "udp")
	}
	if strings.Contains(a.Output(), "stopped accepting queries") {
		t.Error("the DNS listener was restarted")
	}
}

// TestLongResponse exceeds the default UDP send buffer of macOS and FreeBSD, which is 9216 bytes.
func TestLongResponse(t *testing.T) {
	t.Parallel()
	a := startServer(t)
	const records = 50
	meta := map[string]string{}
	for i := range records {
		meta[fmt.Sprint("key", i)] = strings.Repeat("v", 240)
	}
	_, err := a.Client().Catalog().Register(&api.CatalogRegistration{Node: "long", Address: "192.0.2.1", NodeMeta: meta}, nil)
	agenttest.Check(t, err)
	client := dns.Client{Timeout: agenttest.Patience}
	reply, _, err := client.Exchange(new(dns.Msg).SetQuestion("long.node.consul.", dns.TypeTXT).SetEdns0(65535, false), a.DNSAddr)
	agenttest.Check(t, err)
	if reply.Truncated || len(reply.Answer) != records {
		t.Errorf("got %d of %d records, truncated: %t", len(reply.Answer), records, reply.Truncated)
	}
}

// TestFileHeldOpen acts as a virus scanner. Windows can neither replace nor remove a file while os.Open holds it.
func TestFileHeldOpen(t *testing.T) {
	t.Parallel()
	a := startServer(t)
	agent, dir := a.Client().Agent(), filepath.Join(a.DataDir, "services")
	files := func(want int) []os.DirEntry {
		found, err := os.ReadDir(dir)
		if err != nil || len(found) != want {
			t.Fatalf("%s contains %v, want %d files: %v", dir, found, want, err)
		}
		return found
	}
	hold := func() {
		file, err := os.Open(filepath.Join(dir, files(1)[0].Name()))
		agenttest.Check(t, err)
		time.AfterFunc(500*time.Millisecond, func() { file.Close() })
	}
	agenttest.Check(t, agent.ServiceRegister(&api.AgentServiceRegistration{Name: "web", Port: 80}))
	hold()
	agenttest.Check(t, agent.ServiceRegister(&api.AgentServiceRegistration{Name: "web", Port: 81}))
	hold()
	agenttest.Check(t, agent.ServiceDeregister("web"))
	files(0)
}

func wantResolves(t *testing.T, a *agenttest.Agent, network string) {
	t.Helper()
	wantContains(t, resolve(t, a, network, "n1.node.consul.", dns.TypeA), "n1.node.consul.\t0\tIN\tA\t127.0.0.1")
}

func resolve(t *testing.T, a *agenttest.Agent, network, name string, qtype uint16) string {
	t.Helper()
	client := dns.Client{Net: network, Timeout: agenttest.Patience}
	reply, _, err := client.Exchange(new(dns.Msg).SetQuestion(name, qtype), a.DNSAddr)
	agenttest.Check(t, err)
	return fmt.Sprint(reply.Answer)
}

// get returns a response's body, whatever its status.
func get(t *testing.T, a *agenttest.Agent, path string) string {
	t.Helper()
	client := a.HTTPClient()
	defer client.CloseIdleConnections()
	resp, err := client.Get("http://" + a.HTTPAddr + "/v1/" + path)
	agenttest.Check(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	agenttest.Check(t, err)
	return string(body)
}
