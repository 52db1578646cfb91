package http

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

var (
	crossOrigin = http.NewCrossOriginProtection()

	// privateZones cannot be registered in the public DNS.
	privateZones = []string{"localhost", "local", "localdomain", "internal", "test", "example", "home.arpa", "home", "corp", "lan", "consul", "svc"}

	// hostsFile resolves names without DNS.
	hostsFile = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) { return nil, errors.ErrUnsupported }}
)

// checkForeignPage rejects requests that another site's page can make a browser send: cross-site writes, and any request after DNS
// rebinding. Such a page has no ACL token, and the operator can allow its origin with a CORS header.
func (r *request) checkForeignPage(rt *route) error {
	var text string
	switch {
	case !rt.ownWrites && r.isCrossSiteWrite():
		text = "cross-site request rejected: send an ACL token, or allow the page's origin with Access-Control-Allow-Origin in http_config.response_headers"
	case r.mayBeRebound():
		text = fmt.Sprintf("host %q rejected on loopback to prevent DNS rebinding: use localhost or an IP address, "+
			"add the name to the agent's hosts file, or send an ACL token. A reverse proxy on the same port must send a Via header", r.Host)
	default:
		return nil
	}
	allowed := r.out.Header().Get("Access-Control-Allow-Origin")
	if allowed == "*" || allowed != "" && allowed == r.header("Origin") || r.hasOwnToken() {
		return nil
	}
	return newError(http.StatusForbidden, text)
}

func (r *request) isCrossSiteWrite() bool {
	origin, site := r.header("Origin"), r.header("Sec-Fetch-Site")
	switch {
	case origin == "" && site == "", crossOrigin.Check(r.Request) == nil:
		return false
	case site != "":
		return true
	}
	// Over plain HTTP only Origin and Host can be compared, and a proxy may change Host or drop its port. Methods other than POST need no
	// comparison, because a browser sends them to another origin only after a successful CORS preflight.
	page, err := url.Parse(origin)
	return r.Method == http.MethodPost && (err != nil || page.Hostname() != r.Host)
}

// mayBeRebound reports whether the request has reached loopback under a public DNS name. A rebound page must use the listener's port,
// while the Host header that a reverse proxy keeps has the proxy's port. With TLS, the browser has verified the name.
func (r *request) mayBeRebound() bool {
	host := url.URL{Host: r.Host}
	name := host.Hostname()
	if r.TLS != nil || !strings.Contains(name, ".") {
		return false
	}
	if _, err := netip.ParseAddr(name); err == nil {
		return false
	}
	local, ok := r.Request.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if !ok || !local.IP.IsLoopback() || cmp.Or(host.Port(), "80") != strconv.Itoa(local.Port) {
		return false
	}
	return r.isFromBrowser() && !r.isOwnName(strings.ToLower(strings.TrimSuffix(name, ".")))
}

// isFromBrowser reports whether a browser has sent the request, and no reverse proxy has marked it. A page can neither remove
// Accept-Language, nor set Via or Connection.
func (r *request) isFromBrowser() bool {
	browser := r.Header["Accept-Language"] != nil || strings.HasPrefix(r.header("User-Agent"), "Mozilla/")
	return browser && !r.Close && r.header("Via") == ""
}

// isOwnName reports whether a name is beyond the control of other sites.
func (r *request) isOwnName(name string) bool {
	facts := &r.api.cfg.Facts
	inZone := func(zone string) bool { return strings.HasSuffix("."+name, "."+strings.Trim(zone, ".")) }
	if slices.ContainsFunc(privateZones, inZone) || slices.ContainsFunc(facts.Domains, inZone) || identity.Equal(name, facts.NodeName) {
		return true
	}
	if hostname, _ := os.Hostname(); strings.EqualFold(name, hostname) {
		return true
	}
	_, err := hostsFile.LookupHost(r.Request.Context(), name)
	return err == nil
}

// hasOwnToken reports whether the client has sent a valid ACL token. The anonymous token's secret is public.
func (r *request) hasOwnToken() bool {
	if !r.api.cfg.Defaults.Load().ACLs || r.token() == "" {
		return false
	}
	grant, ok := r.rights().(*acl.Grant)
	return ok && grant.Accessor != wire.ACLTokenAnonymousID && grant.Unchecked == nil
}
