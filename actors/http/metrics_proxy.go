package http

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/secret"
)

// The metrics proxy passes reads on to a server for metrics, such as Prometheus, which web interfaces cannot reach themselves:
// https://developer.hashicorp.com/consul/docs/agent/config/config-files#ui_config_metrics_proxy.

const (
	// metricsTimeout limits a request, with its whole answer. Prometheus ends a query after two minutes, too.
	metricsTimeout = 2 * time.Minute
	// maxMetricsAnswer limits an answer. It is not kept in memory.
	maxMetricsAnswer = 64 << 20
)

// metricsClient passes redirects on to the client: another address than the configured one is none of the agent's business.
var metricsClient = &http.Client{
	Transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, DisableCompression: true, // the client asks for what it wants
		MaxResponseHeaderBytes: 64 << 10, MaxIdleConnsPerHost: 4, IdleConnTimeout: 30 * time.Second,
	},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// Headers that are not passed on, beside those about one connection: the secrets of the client to the server for metrics; and to the
// client, what would give that server, or pages of other sites, power over the origin of the agent.
var (
	notToMetrics   = []string{"X-Consul-Token", "Authorization", "Cookie"}
	notFromMetrics = []string{"Set-Cookie", "Access-Control-Allow-Origin", "Access-Control-Allow-Credentials", "Location", "Content-Length"}
	ofConnection   = []string{"Connection", "Proxy-Connection", "Keep-Alive", "Proxy-Authenticate", "Proxy-Authorization", "Te", "Trailer", "Transfer-Encoding", "Upgrade"}
)

// metricsProxy answers with what the configured server for metrics says.
func metricsProxy(r *request) (*answer, error) {
	if err := r.mayReadMetrics(); err != nil {
		return nil, err
	}
	if r.api.cfg.UI.Path == "" {
		return nil, newError(http.StatusNotFound, "UI is not enabled")
	}
	to := r.api.settings.Load().MetricsProxy
	if to.BaseURL == "" {
		return nil, newError(http.StatusNotFound, "Metrics proxy is not enabled")
	}
	target, err := url.Parse(to.BaseURL)
	if err != nil {
		return nil, fmt.Errorf("ui_config.metrics_proxy.base_url: %w", secret.URLError(err))
	}
	// The path is cleaned before it is joined, so it cannot leave that of the configuration.
	target.Path, target.RawPath, target.RawQuery = path.Join("/", target.Path, path.Clean("/"+r.pathSuffix)), "", r.URL.RawQuery
	if len(to.PathAllowlist) > 0 && !slices.Contains(to.PathAllowlist, target.Path) {
		r.api.log.Warn("the path is not in ui_config.metrics_proxy.path_allowlist", zap.String("path", target.Path))
		return &answer{status: http.StatusForbidden, raw: &raw{}}, nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), metricsTimeout)
	out, err := http.NewRequestWithContext(ctx, http.MethodGet, target.String(), nil)
	if err != nil {
		cancel()
		return nil, newError(http.StatusBadRequest, "Invalid path.")
	}
	out.Header = passedOn(r.Header, notToMetrics)
	for name, value := range to.Headers {
		if strings.EqualFold(name, "host") {
			out.Host = value
		} else {
			out.Header.Set(name, value)
		}
	}
	resp, err := metricsClient.Do(out)
	if err != nil {
		cancel()
		return nil, newError(http.StatusBadGateway, "the metrics provider is not responding: "+withoutAddress(err))
	}
	return &answer{stream: func(w http.ResponseWriter) {
		defer cancel()
		defer resp.Body.Close()
		sendMetrics(w, resp)
	}}, nil
}

// sendMetrics passes an answer on. One that is too long, or ends early, closes the connection, so that the client notices.
func sendMetrics(w http.ResponseWriter, resp *http.Response) {
	for name, values := range passedOn(resp.Header, notFromMetrics) {
		w.Header()[name] = values
	}
	w.Header().Set("Content-Security-Policy", "sandbox") // a page of that server must not act as one of the agent
	w.WriteHeader(resp.StatusCode)
	if _, err := io.CopyN(w, resp.Body, maxMetricsAnswer+1); !errors.Is(err, io.EOF) {
		panic(http.ErrAbortHandler)
	}
}

// passedOn returns a copy of headers without those that are named, and without those about one connection.
func passedOn(all http.Header, but []string) http.Header {
	passed := all.Clone()
	for _, list := range all["Connection"] {
		for _, name := range strings.Split(list, ",") {
			passed.Del(strings.TrimSpace(name))
		}
	}
	for _, name := range slices.Concat(ofConnection, but) {
		passed.Del(name)
	}
	return passed
}

// withoutAddress returns the text of an error without the address of the request, which may have a password.
func withoutAddress(err error) string {
	var failed *url.Error
	if errors.As(err, &failed) {
		err = failed.Err
	}
	return err.Error()
}

// mayReadMetrics returns an error unless the client may read all nodes and services. The parameter token belongs to the server for
// metrics, so only headers say who the client is.
func (r *request) mayReadMetrics() error {
	access := r.api.cfg.Invoker.As(acl.Token(r.api.secretFor(r.tokenOfHeaders())))
	if err := access.May(acl.NodeReadAll); err != nil {
		return err
	}
	return access.May(acl.ServiceReadAll)
}
