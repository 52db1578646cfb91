package dataplane_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// rawGet sends a request target unchanged, and returns the status with the body or the redirect.
func rawGet(port int, target string) string {
	c, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		return err.Error()
	}
	defer c.Close()
	fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: a\r\nX_a: 1\r\n\r\n", target)
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return strings.TrimSpace(fmt.Sprint(resp.StatusCode, " ", resp.Header.Get("Location")))
	}
	body, _ := io.ReadAll(resp.Body)
	return string(body)
}

// TestNormalization sends requests through two proxies. The first must keep the target, and the second must forward what it authorized.
func TestNormalization(t *testing.T) {
	for _, protocol := range []string{"http", "http2"} {
		t.Run(protocol, func(t *testing.T) {
			local := serve(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.RequestURI, " ", r.Header["X_a"]) }, protocol == "http2")
			free := ports(t, 3)
			m := newMesh(t)
			m.add("api", protocol, free[0], local)
			m.proxies["api"].Inbound[0].Intentions = &proxy.Intentions{List: []*wire.Intention{{SourceName: "web", DestinationName: "api", Permissions: []*api.IntentionPermission{
				{Action: "deny", HTTP: &api.IntentionHTTPPermission{PathPrefix: "/top%20secret"}}, {Action: "allow", HTTP: &api.IntentionHTTPPermission{PathPrefix: "/"}},
			}}}}
			m.add("web", protocol, free[1], 1, to(m.domain, "api", protocol, free[2], free[0]))
			m.run()
			until(t, "/ [1]", func() string { return rawGet(free[2], "/") })
			for _, tt := range []struct {
				settings api.RequestNormalizationMeshConfig
				cases    map[string]string
			}{
				{cases: map[string]string{
					"/a/../%62?x=/../%61": "/b?x=/../%61 [1]", "/a|b%2Fc": "/a%7Cb%2Fc [1]", "//a|b%2Fc": "//a%7Cb%2Fc [1]", `/a\b`: "/a/b [1]",
					"/top%20secret": "403", "//top%20secret": "403", "/top%20secret/100%": "403", "/100%/../a": "/a [1]", "/a%00": "400", "/a#b": "400", "/a?b#c": "400",
				}},
				{api.RequestNormalizationMeshConfig{InsecureDisablePathNormalization: true}, map[string]string{"/a/../%62|%2F": "/a/../%62|%2F [1]", "/top%20secret": "403"}},
				{
					api.RequestNormalizationMeshConfig{MergeSlashes: true, PathWithEscapedSlashesAction: "UNESCAPE_AND_REDIRECT", HeadersWithUnderscoresAction: "DROP_HEADER"},
					map[string]string{"/a//b": "/a/b []", "/a%2Fb?c": "307 /a/b?c"},
				},
				{api.RequestNormalizationMeshConfig{HeadersWithUnderscoresAction: "REJECT_REQUEST"}, map[string]string{"/": "400"}},
			} {
				m.change("api", func(snap *proxy.Snapshot) {
					snap.Mesh = &api.MeshConfigEntry{HTTP: &api.MeshHTTPConfig{Incoming: &api.MeshDirectionalHTTPConfig{RequestNormalization: &tt.settings}}}
				})
				for target, want := range tt.cases {
					until(t, want, func() string { return rawGet(free[2], target) })
				}
			}
		})
	}
}
