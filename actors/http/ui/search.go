package ui

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// fewFound is how many matches of each kind the search shows, unless the user asks for one kind.
	fewFound = 5
	// maxSearchText is the API's limit on the search text, in bytes.
	maxSearchText = 256
	// agentPrefix precedes the names of the Agent section's pages.
	agentPrefix = "Agent › "
)

// searchView holds the results of a global search. assets/search.js shows the same groups in an overlay on any page.
type searchView struct {
	Text    string
	Groups  []foundGroup // the one with the best match first
	Failure string       // why only pages were searched
}

// foundGroup holds the best matches of one kind.
type foundGroup struct {
	Title      string
	List       []foundThing
	Count      int
	All        string // the URL that lists all matches; empty: no link is offered
	Incomplete bool
	rank       int
}

// foundThing is a match with a link to its page.
type foundThing struct{ Name, Detail, Link string }

var kindTitles = map[wire.SearchKind]string{
	wire.SearchServices: "Services", wire.SearchNodes: "Nodes", wire.SearchKeys: "Keys", wire.SearchInstances: "Instances",
	wire.SearchConfigEntries: "Config entries", wire.SearchTokens: "Tokens", wire.SearchPolicies: "Policies", wire.SearchRoles: "Roles",
}

func searchAll(r *pageRequest) (any, error) {
	text, kind, limit := r.Param("filter"), wire.SearchKind(r.Param("kind")), fewFound
	view := searchView{Text: strings.ToValidUTF8(text[:min(len(text), maxSearchText)], "")}
	if kind != "" {
		limit = maxShown
	}
	var groups []wire.SearchGroup
	if view.Text != "" {
		switch err := r.read(&groups, "/v1/internal/ui/search", "", "text", view.Text, "limit", strconv.Itoa(limit)); {
		case wire.IsUnknownMethod(err):
			view.Failure = "Global search is unavailable: the servers run HashiCorp Consul. Use the search on each list instead."
		case err != nil:
			return nil, err
		}
		r.reads[len(r.reads)-1].index = 0 // do not watch this read: every write would repeat the search
	}
	for _, g := range groups {
		if kind == "" || kind == g.Kind {
			view.Groups = append(view.Groups, r.foundGroup(g, kind == ""))
		}
	}
	if pages := r.foundPages(groups); len(pages.List) > 0 && kind == "" {
		view.Groups = append(view.Groups, pages)
	}
	slices.SortStableFunc(view.Groups, func(a, b foundGroup) int { return cmp.Compare(a.rank, b.rank) })
	return view, nil
}

func (r *pageRequest) foundGroup(g wire.SearchGroup, offerAll bool) foundGroup {
	shown := foundGroup{Title: kindTitles[g.Kind], Count: g.Count, Incomplete: g.Incomplete, rank: maxShown}
	for _, m := range g.Matches {
		shown.rank = min(shown.rank, m.Rank)
		shown.List = append(shown.List, r.foundThing(g.Kind, m))
	}
	if offerAll && g.Count > len(g.Matches) {
		shown.All = r.Link("search") + "?" + url.Values{"filter": {r.Param("filter")}, "kind": {string(g.Kind)}}.Encode()
	}
	return shown
}

func (r *pageRequest) foundThing(kind wire.SearchKind, m wire.SearchMatch) foundThing {
	thing, id := foundThing{Name: m.Name, Detail: servicehealth.FirstLine(m.Detail)}, m.Path[0]
	switch kind {
	case wire.SearchServices:
		if thing.Link = r.Link("services", id, "instances"); len(m.Path) > 1 {
			thing.Name, thing.Link = id+" from "+m.Path[1], r.ImportLink(m.Path[1], id)
		}
	case wire.SearchNodes:
		thing.Link = r.Link("nodes", id)
	case wire.SearchKeys:
		if thing.Name, thing.Link = visibleName(id), r.Key(id, kvRead); strings.HasSuffix(id, "/") {
			thing.Link = r.Key(id, kvList)
		}
	case wire.SearchInstances:
		node := m.Path[1]
		if thing.Link = r.Link("services", id, "instances", node, m.Path[2]); m.Detail == "" || m.Detail == node {
			thing.Detail = "on " + node
		} else {
			thing.Detail = "on " + node + " · " + thing.Detail
		}
	case wire.SearchConfigEntries:
		thing.Detail, thing.Link = id, r.Link("config", id, m.Path[1])
	case wire.SearchTokens:
		thing.Link = r.Link("acls", "tokens", id)
	case wire.SearchPolicies:
		thing.Link = r.Link("acls", "policies", id)
	case wire.SearchRoles:
		thing.Link = r.Link("acls", "roles", id)
	}
	return thing
}

// foundPages returns the pages whose names match. It adds a service's pages if that service is the only one found, or an exact match.
func (r *pageRequest) foundPages(groups []wire.SearchGroup) foundGroup {
	all := slices.Concat((&frame{pageRequest: r}).Menu(), r.MeshPages())
	for _, p := range r.AgentPages()[1:] { // the menu links to the first page
		all = append(all, menuEntry{Name: agentPrefix + p.Name, Link: p.Link})
	}
	if r.ui.cfg.ACLs {
		all = append(all, r.AccessPages()...)
	}
	g, words := foundGroup{Title: "Pages", rank: 2}, r.search()
	for _, p := range all {
		if words.matches(p.Name) {
			g.List = append(g.List, foundThing{Name: p.Name, Link: p.Link})
		}
		if strings.EqualFold(strings.TrimPrefix(p.Name, agentPrefix), r.Param("filter")) {
			g.rank = 0
		}
	}
	if len(groups) > 0 && groups[0].Kind == wire.SearchServices && len(groups[0].Matches) > 0 {
		if best := groups[0].Matches[0]; len(best.Path) == 1 && (best.Rank == 0 || groups[0].Count == 1) { // an imported service has no pages
			g.rank = best.Rank
			for _, p := range r.ServicePages(best.Name)[1:] { // the service's own result links to the first page
				g.List = append(g.List, foundThing{Name: best.Name + " › " + p.Name, Link: p.Link})
			}
		}
	}
	return g
}
