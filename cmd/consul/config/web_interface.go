package config

import (
	"net/url"
	"path"
	"strings"

	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/secret"
)

var (
	contentPathPattern = lazyregexp.New(`^/([A-Za-z0-9_-]+/){1,8}$`)
	// placeholderPattern finds what is replaced in the address of a dashboard.
	placeholderPattern = lazyregexp.New(`{{\s*(.*?)\s*}}`)
)

// webInterface checks the settings of the web interface, and where it is served. A directory of the user replaces it.
func (r *resolver) webInterface() {
	for _, name := range sortedKeys(r.UI.Dashboards) {
		r.dashboard(name, r.UI.Dashboards[name])
	}
	r.metricsProxy()
	path := "/" + strings.Trim(r.UI.ContentPath, "/") + "/"
	if !contentPathPattern().MatchString(path) || len(path) > 60 || strings.HasPrefix(path, "/v1/") {
		r.bad("ui_config.content_path", "cannot be %q. Must be a path of letters, digits, dashes and underscores, such as /ui/, and not below /v1/", r.UI.ContentPath)
		return
	}
	r.UI.ContentPath = path
	if r.UI.Enabled && r.UI.Dir != "" && r.origin("ui_config.enabled").String() != "-dev" {
		r.bad("ui_config.dir", "cannot be set together with ui_config.enabled: serve either your own files or the built-in interface")
	}
	if r.UI.Enabled || r.UI.Dir != "" {
		r.UI.Path = path
	}
}

// metricsProxy checks where web interfaces get metrics.
func (r *resolver) metricsProxy() {
	const key = "ui_config.metrics_proxy."
	p := &r.MetricsProxy
	if u, err := url.Parse(p.BaseURL); p.BaseURL != "" && (err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "") {
		r.bad(key+"base_url", "must be a valid http or https URL. received: %q", secret.URL(p.BaseURL))
	}
	r.metricsProvider()
	if p.Prometheus && len(p.PathAllowlist) == 0 {
		p.PathAllowlist = []string{"/api/v1/query", "/api/v1/query_range"}
	}
	for _, allowed := range p.PathAllowlist {
		if path.Clean("/"+allowed) != allowed {
			r.bad(key+"path_allowlist", "has %q. Must be absolute paths, such as /api/v1/query", allowed)
		}
	}
	for _, h := range p.AddHeaders {
		name, value := header(h)
		if !canSend(name, value) {
			r.bad(key+"add_headers", `has an invalid header. Each header needs a name and a value, as in { name = "Authorization" value = "Bearer …" }`)
			return
		}
		if p.Headers == nil {
			p.Headers = map[string]string{}
		}
		p.Headers[name] = value
	}
}

// metricsProvider enables the fallback to Prometheus, or warns why the provider has no effect.
func (r *resolver) metricsProvider() {
	const key = "ui_config.metrics_provider"
	switch r.MetricsProxy.Prometheus = r.MetricsProvider == "prometheus"; {
	case r.MetricsProxy.Prometheus && r.MetricsProxy.BaseURL == "":
		r.warn(key, "%s has no effect without ui_config.metrics_proxy.base_url", key)
	case !r.MetricsProxy.Prometheus && r.MetricsProvider != "":
		r.warn(key, `%s has no effect: the only supported provider is "prometheus"`, key)
	}
}

// header returns the name and the value of a header that a file describes.
func header(described map[string]any) (name, value string) {
	for key, v := range described {
		text, _ := v.(string)
		switch strings.ToLower(key) {
		case "name":
			name = text
		case "value":
			value = text
		}
	}
	return name, value
}

// dashboard checks the address of a dashboard. The host must not depend on what a service is called.
func (r *resolver) dashboard(name, address string) {
	const key = "ui_config.dashboard_url_templates"
	u, err := url.Parse(placeholderPattern().ReplaceAllString(address, "x"))
	fixed, _, _ := strings.Cut(address, "{{")
	switch {
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
		r.bad(key, "has %q for %q. Must be a URL that begins with http:// or https://", address, name)
	case strings.Count(fixed, "/") < 3 && strings.Contains(address, "{{"):
		r.bad(key, "has %q for %q. Placeholders are only allowed after the hostname", address, name)
	}
	for _, found := range placeholderPattern().FindAllStringSubmatch(address, -1) {
		switch found[1] {
		case "Service.Name", "Service.Namespace", "Service.Partition", "Datacenter":
		default:
			r.warn(key, "%s has the unknown placeholder %s for %q, which stays empty. Use {{Service.Name}} or {{Datacenter}}", key, found[0], name)
		}
	}
}
