package ui

import (
	"slices"
	"strings"
)

// entryKind is a kind of config entries.
type entryKind struct {
	Name, About string
	ForService  bool   // the name of an entry is that of a service
	Right       string // the resource that a user must be allowed to write
}

// Of returns the name of the object that a right to an entry is about.
func (k entryKind) Of(entry string) string {
	if k.Right == "mesh" {
		return "" // there is one mesh
	}
	return entry
}

// entryKinds are the kinds that users can write. Intentions come last: there may be many, and they have pages of their
// own.
var entryKinds = []entryKind{
	{"service-defaults", "protocol, limits and upstreams of a service", true, "service"},
	{"proxy-defaults", "settings of all proxies; there is one, with the name global", false, "mesh"},
	{"service-resolver", "which instances of a service get its requests: subsets, redirects, failover", true, "service"},
	{"service-router", "where a service's requests go, by path, header or method", true, "service"},
	{"service-splitter", "shares of a service's requests, such as 10 % to a new version", true, "service"},
	{"ingress-gateway", "services that clients outside of the mesh can reach", true, "mesh"},
	{"terminating-gateway", "services outside of the mesh that those inside can reach", true, "mesh"},
	{"api-gateway", "where a gateway listens for requests from outside", true, "mesh"},
	{"http-route", "where a gateway sends HTTP requests", false, "mesh"},
	{"tcp-route", "where a gateway sends TCP connections", false, "mesh"},
	{"inline-certificate", "a certificate of a gateway, with its key", false, "mesh"},
	{"file-system-certificate", "a certificate of a gateway, in files", false, "mesh"},
	{"jwt-provider", "an issuer of JWTs that intentions can ask for", false, "mesh"},
	{"mesh", "settings of the whole mesh; there is one, with the name mesh", false, "mesh"},
	{"exported-services", "services for other partitions and clusters", false, "mesh"},
	{"service-intentions", "which services may connect to a service", true, "intention"},
}

func kindNamed(name string) entryKind {
	if i := slices.IndexFunc(entryKinds, func(k entryKind) bool { return k.Name == name }); i >= 0 {
		return entryKinds[i]
	}
	return entryKind{Name: name, Right: "service"}
}

// configEntriesView is the list of config entries.
type configEntriesView struct {
	Groups []entryGroup // by kind; those without entries are left out
	More   more
	Any    bool  // there are entries, although the search may find none
	Tabs   []tab // the kinds with entries
}

type entryGroup struct {
	entryKind
	Entries []entryRow
}

type entryRow struct {
	Kind, Name string
	Meta       map[string]string
}

// Pairs returns the metadata as texts.
func (e entryRow) Pairs() []string { return slices.Sorted(slices.Values(metaTexts(e.Meta))) }

func configEntries(r *pageRequest) (any, error) {
	words := r.search()
	var found []entryRow
	view, wanted := configEntriesView{}, r.Param("kind")
	for _, kind := range entryKinds {
		var all []entryRow
		switch err := r.read(&all, "/v1/config/", kind.Name); {
		case err != nil && strings.Contains(err.Error(), "invalid config entry kind"):
			continue // servers of another version do not have it
		case err != nil:
			return nil, err
		}
		view.Any = view.Any || len(all) > 0
		byName(all, func(e entryRow) string { return e.Name })
		t := tab{Name: kind.Name, Link: r.With("kind", kind.Name), Current: wanted == kind.Name}
		for _, e := range all {
			e.Kind = kind.Name // some kinds have no such field
			if !words.matches(append(metaTexts(e.Meta), e.Kind, e.Name)...) {
				continue
			}
			if t.Count++; wanted == "" || t.Current {
				found = append(found, e)
			}
		}
		if t.Count > 0 || t.Current {
			view.Tabs = append(view.Tabs, t)
		}
	}
	shown, more := cut(r, found)
	view.More = more
	for _, e := range shown {
		if n := len(view.Groups); n == 0 || view.Groups[n-1].Name != e.Kind {
			view.Groups = append(view.Groups, entryGroup{entryKind: kindNamed(e.Kind)})
		}
		last := &view.Groups[len(view.Groups)-1]
		last.Entries = append(last.Entries, e)
	}
	return view, nil
}
