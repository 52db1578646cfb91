package http

import (
	"io"
	"net/http"
	"net/http/pprof"
	"os"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/secret"
)

// index answers a user who opens the address in a browser.
func index(*request) (*answer, error) {
	return &answer{text: "Consul Agent: the web interface is disabled. To enable it, set ui_config.enabled, or start the agent with -ui. The HTTP API is below /v1/.\n"}, nil
}

// robots answers with a robots.txt that keeps search engines away.
func robots(*request) (*answer, error) {
	return &answer{text: "User-agent: *\nDisallow: /\n"}, nil
}

// pprofRoutes returns the routes of net/http/pprof. The package also registers its handlers in
// http.DefaultServeMux, which this listener does not serve.
func pprofRoutes(enabled bool) []route {
	pprofHandler := func(h http.HandlerFunc) handler { return profile(enabled, h) }
	all := []route{
		at("/debug/pprof/", longLived(get(pprofHandler(pprof.Index)))),
		at("/debug/pprof/cmdline", longLived(get(pprofHandler(commandLine)))),
		at("/debug/pprof/profile", longLived(get(pprofHandler(pprof.Profile)))),
		at("/debug/pprof/symbol", longLived(get(pprofHandler(pprof.Symbol))), longLived(post(pprofHandler(pprof.Symbol)))),
		at("/debug/pprof/trace", longLived(get(pprofHandler(pprof.Trace)))),
	}
	for i := range all {
		all[i].noAPIHeaders = true
		for j := range all[i].verbs {
			all[i].verbs[j].right = fixedRight(acl.OperatorRead)
		}
	}
	return all
}

// profile serves a profile. It responds with status 404 unless it is enabled, or ACLs deny by default.
func profile(enabled bool, h http.HandlerFunc) handler {
	return func(r *request) (*answer, error) {
		if !enabled && !r.api.cfg.Defaults.Load().DenyRequests && !r.api.settings.Load().EnableDebug {
			return &answer{status: http.StatusNotFound}, nil
		}
		return &answer{stream: func(w http.ResponseWriter) { h(w, r.Request) }}, nil
	}
}

// commandLine replaces pprof.Cmdline. It hides the arguments: -encrypt, -hcl and -retry-join may contain secrets.
func commandLine(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = io.WriteString(w, strings.Join(secret.Hide(secret.Args(os.Args)), "\x00"))
}
