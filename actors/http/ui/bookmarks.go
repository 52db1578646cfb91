package ui

import (
	"net/http"
	"regexp"
	"strings"

	"github.com/actor-consul/consul/messages/lazyregexp"
)

// bookmarks redirects Consul UI URLs that have no page here to the equivalent page, because wikis, alerts and other tools link to them.
// Both paths are relative to Config.Path. The first match wins.
var bookmarks = []struct {
	from func() *regexp.Regexp
	to   string
}{
	{lazyregexp.New(`^(?:_default/~default|_default|~default)/(.*)`), "$1"}, // the only partition and namespace
	{lazyregexp.New(`^:([^/]+)/([^/]+)/.*`), "$2/peers/$1"},                 // a service or a node of a peer
	{lazyregexp.New(`^(.*[^/])/$`), "$1"},
	{lazyregexp.New(`^([^/]+)/(?:overview|namespaces|partitions)(?:/.*)?$`), "$1/overview"},
	{lazyregexp.New(`^([^/]+/services/[^/]+)/[^/]+$`), "$1/instances"},
	{lazyregexp.New(`^([^/]+/services/[^/]+)/instances/[^/]+$`), "$1/instances"},
	{lazyregexp.New(`^([^/]+/services/[^/]+)/([^/]+/[^/]+)$`), "$1/instances/$2"}, // an instance, before Consul 1.8
	{lazyregexp.New(`^([^/]+/acls/auth-methods/[^/]+)/(?:auth-method|binding-rules|nspace-rules)$`), "$1"},
	{lazyregexp.New(`^([^/]+/acls)$`), "$1/tokens"},
}

// noPage handles a URL that matches no page.
func noPage(r *pageRequest) (any, error) {
	path := strings.TrimPrefix(r.http.URL.EscapedPath(), r.ui.cfg.Path)
	for _, b := range bookmarks {
		if !b.from().MatchString(path) {
			continue
		}
		to := r.ui.cfg.Path + b.from().ReplaceAllString(path, b.to)
		if query := r.http.URL.RawQuery; query != "" {
			to += "?" + query
		}
		return nil, redirect(to)
	}
	return nil, &Problem{
		Status: http.StatusNotFound, Title: "Page not found", Text: "The address " + r.http.URL.Path + " does not exist.",
		Remedy: "Choose a page from the menu.",
	}
}
