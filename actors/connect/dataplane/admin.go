package dataplane

import (
	"encoding/json"
	"log"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/messages/secret"
)

// admin serves the admin endpoint, where local operators can inspect the proxies.
type admin struct {
	log     *zap.Logger
	proxies sync.Map // *sidecar, by name
}

// serve serves the admin endpoint until the listener is closed:
//
//	/             the proxy names
//	/NAME         the current config snapshot, without secrets
//	/NAME/metrics
//	/NAME/report  a proxy.Report; with ?try=UPSTREAM, the proxy probes that upstream
func (a *admin) serve(ln net.Listener) {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		names := map[string]bool{}
		a.proxies.Range(func(name, _ any) bool {
			names[name.(string)] = true
			return true
		})
		writeJSON(w, slices.Sorted(maps.Keys(names)))
	})
	mux.HandleFunc("GET /{name}", a.of(func(w http.ResponseWriter, _ *http.Request, p *sidecar) {
		writeJSON(w, p.active.Load().Snapshot)
	}))
	mux.HandleFunc("GET /{name}/metrics", a.of(func(w http.ResponseWriter, r *http.Request, p *sidecar) { p.stats.ServeHTTP(w, r) }))
	mux.HandleFunc("GET /{name}/report", a.of(func(w http.ResponseWriter, r *http.Request, p *sidecar) {
		writeJSON(w, p.report(r.Context(), r.FormValue("try")))
	}))
	server := &http.Server{Handler: local(mux), ReadHeaderTimeout: handshakeTimeout, ErrorLog: log.New(debugWriter{a.log}, "", 0)}
	defer server.Close()
	_ = server.Serve(ln)
}

func (a *admin) of(show func(http.ResponseWriter, *http.Request, *sidecar)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		found, ok := a.proxies.Load(r.PathValue("name"))
		if !ok {
			http.Error(w, "unknown proxy: / lists the running ones", http.StatusNotFound)
			return
		}
		p := found.(*sidecar)
		if p.active.Load() == nil {
			http.Error(w, "the agent has sent no configuration for this proxy: it is not registered, or its token lacks service:write; see the proxy's log", http.StatusServiceUnavailable)
			return
		}
		show(w, r, p)
	}
}

// local rejects requests for other host names, which could come from a web page in a local browser (DNS rebinding).
func local(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host, _, err := net.SplitHostPort(r.Host)
		if err != nil {
			host = r.Host
		}
		if host != "localhost" && net.ParseIP(host) == nil {
			http.Error(w, "use localhost or an IP address", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// writeJSON sends a value without its secrets: the admin port does not require a token.
func writeJSON[T any](w http.ResponseWriter, value T) {
	w.Header().Set("Content-Type", "application/json")
	out := json.NewEncoder(w)
	out.SetIndent("", "  ")
	_ = out.Encode(secret.Hide(value))
}
