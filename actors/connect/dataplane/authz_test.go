package dataplane_test

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// Data that does not look like HTTP is normally proxied as TCP. Lenient services would read it as a request that was never checked.
func TestAuthzCannotBeEvadedWithoutHTTP(t *testing.T) {
	for direction, service := range map[string]string{"inbound": "api", "outbound": "web"} {
		t.Run(direction, func(t *testing.T) {
			free := ports(t, 3)
			m := newMesh(t)
			m.add("api", "http", free[0], echo(t, "api"))
			m.add("web", "http", free[1], 1, to(m.domain, "api", "http", free[2], free[0]))
			m.run()
			send := func(method string) func() string {
				return func() string {
					c, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", free[2]))
					if err != nil {
						return err.Error()
					}
					defer c.Close()
					fmt.Fprint(c, method, " / HTTP/1.1\r\nHost: api\r\n\r\n")
					line, _ := bufio.NewReader(c).ReadString('\n')
					return strings.TrimSpace(line)
				}
			}
			until(t, "HTTP/1.1 200 OK", send("get"))

			authz := serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) }, false)
			m.change(service, func(snap *proxy.Snapshot) {
				changed := *snap.Service
				changed.Proxy.EnvoyExtensions = []wire.EnvoyExtension{{Name: api.BuiltinExtAuthzExtension, Arguments: map[string]any{
					"ListenerType": direction,
					"Config":       map[string]any{"HttpService": map[string]any{"Target": map[string]any{"URI": fmt.Sprint("127.0.0.1:", authz), "Timeout": "1m"}}},
				}}}
				snap.Service = &changed
			})
			until(t, "HTTP/1.1 401 Unauthorized", send("GET"))
			if got := send("get")(); got != "" {
				t.Errorf("the connection was proxied: %s", got)
			}
		})
	}
}
