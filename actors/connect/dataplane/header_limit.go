package dataplane

import (
	"cmp"
	"context"
	"net/http"
	"sync"
)

// newSizedServer returns a server that gives each new connection the current limit for request headers. The limit of an HTTP/2 server
// is fixed, so it keeps one server for each limit that has been used.
func (p *sidecar) newSizedServer(open context.Context, handler http.Handler) *httpServer {
	var byLimit sync.Map
	return &httpServer{sized: func(from *downstream) *httpServer {
		kb := cmp.Or(from.headersKB, p.active.Load().Own.MaxRequestHeadersKB)
		p.reuseWhile(from.conn, func(now *activePlan) bool { return cmp.Or(from.headersKB, now.Own.MaxRequestHeadersKB) == kb })
		server, ok := byLimit.Load(kb)
		if !ok {
			created := p.newHTTPServer(open, handler)
			created.h1.MaxHeadBytes = kb << 10
			server, _ = byLimit.LoadOrStore(kb, created)
		}
		return server.(*httpServer)
	}}
}
