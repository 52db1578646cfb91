package proxy

import (
	"fmt"
	"net/url"
	"strconv"

	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// PathOf returns the path and ports that a proxy exposes for one of its service's checks.
func PathOf(check *wire.CheckType) (wire.ExposePath, error) {
	p := wire.ExposePath{Path: "/grpc.health.v1.Health/Check", Protocol: "http2"}
	local, exposed := "//"+check.GRPC, "//"+check.ProxyGRPC
	if check.HTTP != "" {
		local, exposed = check.HTTP, check.ProxyHTTP
	}
	there, err := url.Parse(local)
	if err != nil {
		return p, secret.URLError(err)
	}
	here, err := url.Parse(exposed)
	if err != nil {
		return p, secret.URLError(err)
	}
	if check.HTTP != "" {
		p.Path, p.Protocol = there.Path, "http"
	}
	if p.LocalPathPort, err = portOf(there); err != nil {
		return p, err
	}
	p.ListenerPort, err = portOf(here)
	return p, err
}

func portOf(u *url.URL) (int, error) {
	if u.Port() == "" {
		if known, ok := map[string]int{"http": 80, "https": 443}[u.Scheme]; ok {
			return known, nil
		}
	}
	port, err := strconv.Atoi(u.Port())
	if err != nil {
		return 0, fmt.Errorf("%s has no port", secret.URL(u.String()))
	}
	return port, nil
}
