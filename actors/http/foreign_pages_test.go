package http

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/messages/wire"
)

// pageCase is a browser's request. PORT stands for the listener's port, and headers holds names and values in turn.
type pageCase struct {
	request, host string
	headers       []string
	rejected      bool
}

func tryPages(t *testing.T, s *testAgent, cases map[string]pageCase) {
	_, _, socks := s.listen(t)
	base, _ := url.Parse(socks.url(anyPort, ""))
	c := client(t)
	for name, tt := range cases {
		method, path, _ := strings.Cut(tt.request, " ")
		r, _ := http.NewRequest(method, base.String()+path, nil)
		r.Host = strings.Replace(tt.host, "PORT", base.Port(), 1)
		r.Header.Set("User-Agent", "Mozilla/5.0")
		for i := 0; i < len(tt.headers); i += 2 {
			r.Header.Set(tt.headers[i], tt.headers[i+1])
		}
		got, err := c.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		got.Body.Close()
		if (got.StatusCode == http.StatusForbidden) != tt.rejected {
			t.Errorf("%s: got %s", name, got.Status)
		}
	}
}

const (
	pageRead, pageWrite, pagePost = "GET /v1/status/leader", "PUT /v1/kv/a", "POST /v1/query"
	reboundHost, pageOrigin       = "page.example.com:PORT", "http://page.example.com"
)

func TestForeignPagesAreRejected(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.UI.Path = "/ui/"
	tryPages(t, s, map[string]pageCase{
		"rebound":        {pageRead, reboundHost, nil, true},
		"rebound_ui":     {"GET /ui/dc1/kv", reboundHost, nil, true},
		"trailing_dot":   {pageRead, "Page.Example.COM.:PORT", nil, true},
		"similar_name":   {pageRead, "localhost.example.com:PORT", nil, true},
		"made_up_token":  {pageRead, reboundHost, []string{"X-Consul-Token", "any"}, true},
		"claims_a_proxy": {pageRead, reboundHost, []string{"X-Forwarded-For", "10.0.0.1", "User-Agent", "curl", "Accept-Language", "en"}, true},
		"cross_site":     {pagePost, "", []string{"Origin", pageOrigin, "Sec-Fetch-Site", "cross-site"}, true},
		"other_port":     {pageWrite, "", []string{"Origin", "http://127.0.0.1:3000", "Sec-Fetch-Site", "same-site"}, true},
		"origin_only":    {pagePost, "", []string{"Origin", pageOrigin}, true},
		"sandboxed":      {pagePost, "", []string{"Origin", "null"}, true},
	})
}

func TestClientsAndProxiesAreServed(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.UI.Path, s.cfg.Facts.Domains, s.cfg.Facts.NodeName = "/ui/", []string{"sd.example.com."}, "n1.example.com"
	s.cfg.Settings.ResponseHeaders = map[string]string{"access-control-allow-origin": "https://ops.example.com"}
	tryPages(t, s, map[string]pageCase{
		"ipv6":            {pageRead, "[::1]:PORT", nil, false},
		"single_label":    {pageRead, "consul:PORT", nil, false},
		"private_zone":    {pageRead, "host.docker.internal:PORT", nil, false},
		"own_domain":      {pageRead, "consul.service.sd.example.com:PORT", nil, false},
		"node_name":       {pageRead, "N1.example.com:PORT", nil, false},
		"proxy":           {pageRead, "consul.example.com", nil, false},
		"proxy_ui":        {"GET /ui/", "consul.example.com:8443", nil, false},
		"same_port_via":   {pageRead, reboundHost, []string{"Via", "1.1 Caddy"}, false},
		"same_port_nginx": {pageRead, reboundHost, []string{"Connection", "close"}, false},
		"same_port_api":   {pageRead, reboundHost, []string{"User-Agent", "curl"}, false},
		"link":            {pageRead, "", []string{"Sec-Fetch-Site", "cross-site"}, false},
		"own_page":        {pageWrite, "", []string{"Origin", "https://consul.example.com", "Sec-Fetch-Site", "same-origin"}, false},
		"host_changed":    {pageWrite, "", []string{"Origin", "http://consul.example.com"}, false},
		"port_dropped":    {pagePost, "consul.example.com", []string{"Origin", "http://consul.example.com:8080"}, false},
		"cors":            {pageWrite, "", []string{"Origin", "https://ops.example.com", "Sec-Fetch-Site", "cross-site"}, false},
	})
}

func TestOnlyAValidTokenExemptsAPage(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.Defaults = defaults.New(defaults.Settings{ACLs: true})
	s.cfg.Invoker = dispatch.New(dispatch.Config{View: s.fsm.View, Rights: func(c acl.Caller) acl.Rights {
		switch c {
		case acl.Token("valid"):
			return &acl.Grant{Rights: acl.Everything, Accessor: "operator"}
		case acl.Token(wire.ACLTokenAnonymousSecret):
			return &acl.Grant{Rights: acl.Everything, Accessor: wire.ACLTokenAnonymousID}
		}
		return &acl.Unresolved{Err: wire.ErrACLNotFound}
	}})
	const pageRead = "OPTIONS /v1/status/leader" // it needs no permission
	tryPages(t, s, map[string]pageCase{
		"valid":     {pageRead, reboundHost, []string{"X-Consul-Token", "valid"}, false},
		"unknown":   {pageRead, reboundHost, []string{"X-Consul-Token", "any"}, true},
		"anonymous": {pageRead, reboundHost, []string{"X-Consul-Token", wire.ACLTokenAnonymousSecret}, true},
	})
}
