package dataplane_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// echoLines echoes a request's body or upgraded connection as it arrives.
func echoLines(w http.ResponseWriter, r *http.Request) {
	control := http.NewResponseController(w)
	if r.Header["Upgrade"] != nil {
		if c, both, err := control.Hijack(); err == nil {
			defer c.Close()
			fmt.Fprint(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
			_, _ = io.Copy(c, both)
		}
		return
	}
	_ = control.EnableFullDuplex()
	for in := bufio.NewScanner(r.Body); control.Flush() == nil && in.Scan(); {
		fmt.Fprintln(w, in.Text())
	}
}

// openStream starts a request to echoLines. The result sends a line and returns the echo.
func openStream(t *testing.T, port int, path string, upgrade bool) func() string {
	c, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	header := "Content-Length: 1000000"
	if upgrade {
		header = "Connection: Upgrade\r\nUpgrade: websocket"
	}
	fmt.Fprintf(c, "POST %s HTTP/1.1\r\nHost: api\r\n%s\r\n\r\n", path, header)
	in := bufio.NewReader(c)
	resp, err := http.ReadResponse(in, nil) //nolint:bodyclose // the connection is closed
	if err != nil {
		t.Fatal(err)
	}
	if !upgrade {
		in = bufio.NewReader(resp.Body)
	}
	return func() string {
		fmt.Fprint(c, "open\n")
		if line, err := in.ReadString('\n'); err == nil {
			return line[:len(line)-1]
		}
		return "closed"
	}
}

// TestNewPermission denies a path while requests are in progress. Only the denied one must end, even on a shared connection.
func TestNewPermission(t *testing.T) {
	for _, tt := range []struct {
		protocol string
		upgrade  bool
	}{{"http", true}, {"http", false}, {"http2", false}} {
		t.Run(fmt.Sprint(tt), func(t *testing.T) {
			free, m := ports(t, 2), newMesh(t)
			m.drain = time.Millisecond
			m.add("api", tt.protocol, free[0], serve(t, echoLines, tt.protocol == "http2"))
			m.add("web", tt.protocol, 0, 1, to(m.domain, "api", tt.protocol, free[1], free[0]))
			m.run()
			awaitListening(t, free...)
			admin, public := openStream(t, free[1], "/admin", tt.upgrade), openStream(t, free[1], "/public", tt.upgrade)
			until(t, "open", admin)
			m.change("api", func(snap *proxy.Snapshot) {
				snap.Inbound[0].Intentions = &proxy.Intentions{List: []*wire.Intention{{SourceName: "web", DestinationName: "api", Permissions: []*api.IntentionPermission{
					{Action: "deny", HTTP: &api.IntentionHTTPPermission{PathPrefix: "/admin"}}, {Action: "allow", HTTP: &api.IntentionHTTPPermission{PathPrefix: "/"}},
				}}}}
			})
			until(t, "closed", admin)
			if got := public(); got != "open" {
				t.Errorf("the allowed request is %s", got)
			}
		})
	}
}
