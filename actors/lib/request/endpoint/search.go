package endpoint

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// Limits of a search.
const (
	maxSearchText    = 256     // bytes
	maxSearchMatches = 200     // of a kind in the reply
	maxSearched      = 100_000 // things of a kind that it looks at
)

// Search finds services, nodes, keys and the other things that the caller may read, by their names, addresses, tags and metadata. It
// does not look into values or secrets, and does not block. Consul has no such method.
var Search = Read[wire.SearchRequest, wire.SearchResult]{"Internal.Search", AnyDC, search}

func search(env *Env, args *wire.SearchRequest, reply *wire.SearchResult) error {
	if len(args.Text) > maxSearchText {
		return fmt.Errorf("the search text is limited to %d bytes", maxSearchText)
	}
	reply.Index = env.View.LastIndex()
	s := &searcher{words: strings.Fields(strings.ToLower(args.Text)), limit: min(max(args.Limit, 1), maxSearchMatches)}
	if len(s.words) == 0 {
		return nil
	}
	s.catalog(env)
	s.keys(env)
	_, entries := env.View.AllConfigEntries(nil)
	for e := range within(s, wire.SearchConfigEntries, slices.Values(entries)) {
		if m, ok := s.match(e.GetName(), e.GetKind()); ok && canReadEntry(env.rights(), e) {
			s.add(m, e.GetKind(), e.GetName())
		}
	}
	if env.allows(acl.ACLRead) {
		s.access(env.View)
	}
	reply.Groups = slices.DeleteFunc(s.groups, func(g wire.SearchGroup) bool { return g.Count == 0 && !g.Incomplete })
	return nil
}

// searcher collects the matches of a search, one kind after the other.
type searcher struct {
	words  []string // in lower case
	limit  int
	groups []wire.SearchGroup
}

// within begins the group of a kind, and yields its things up to the limit.
func within[T any](s *searcher, kind wire.SearchKind, all iter.Seq[T]) iter.Seq[T] {
	s.groups = append(s.groups, wire.SearchGroup{Kind: kind})
	return func(yield func(T) bool) {
		n := 0
		for thing := range all {
			if n++; n > maxSearched {
				s.groups[len(s.groups)-1].Incomplete = true
				return
			}
			if !yield(thing) {
				return
			}
		}
	}
}

// The ranks of matches.
const (
	rankName = iota
	rankBeginning
	rankPart
	rankDetail
	rankProxy // is added for the proxies of the mesh, which have the names of their services
)

// match reports whether each word is in the name or in one of the details.
func (s *searcher) match(name string, details ...string) (wire.SearchMatch, bool) {
	m, low := wire.SearchMatch{Name: name, Rank: rankPart}, strings.ToLower(name)
	for _, word := range s.words {
		if strings.Contains(low, word) {
			continue
		}
		i := slices.IndexFunc(details, func(d string) bool { return strings.Contains(strings.ToLower(d), word) })
		if i < 0 {
			return m, false
		}
		m.Detail, m.Rank = cmp.Or(m.Detail, details[i]), rankDetail
	}
	switch last := low[strings.LastIndexByte(strings.TrimSuffix(low, "/"), '/')+1:]; {
	case m.Rank == rankDetail:
	case low == strings.Join(s.words, " "):
		m.Rank = rankName
	case strings.HasPrefix(low, s.words[0]), strings.HasPrefix(last, s.words[len(s.words)-1]):
		m.Rank = rankBeginning
	}
	return m, true
}

// add adds a match to the last group, behind those that fit as well.
func (s *searcher) add(m wire.SearchMatch, path ...string) {
	g := &s.groups[len(s.groups)-1]
	g.Count++
	at, _ := slices.BinarySearchFunc(g.Matches, m.Rank+1, func(m wire.SearchMatch, rank int) int { return m.Rank - rank })
	if at < s.limit {
		m.Path = slices.Clone(path)
		g.Matches = slices.Insert(g.Matches[:min(len(g.Matches), s.limit-1)], at, m)
	}
}

func (s *searcher) catalog(env *Env) {
	found := "" // the last service
	for n := range within(s, wire.SearchServices, env.View.EachInstance()) {
		if n.Service.Service == found || n.Service.Kind == wire.ServiceKindConnectProxy {
			continue
		}
		if m, ok := s.match(n.Service.Service, n.Service.Tags...); ok && canReadInstance(env.rights(), *n) {
			found = n.Service.Service
			s.add(m, found)
		}
	}
	if seesImports(env.rights()) {
		s.imports(env.View)
	}
	var details []string
	for n := range within(s, wire.SearchNodes, env.View.EachNode()) {
		details = s.appendPairs(append(details[:0], n.Address), n.Meta)
		if m, ok := s.match(n.Node, details...); ok && canReadNode(env.rights(), n) {
			s.add(m, n.Node)
		}
	}
	for n := range within(s, wire.SearchInstances, env.View.EachInstance()) {
		details = s.appendPairs(append(append(details[:0], n.Service.Service, n.Node.Node, s.address(n)), n.Service.Tags...), n.Service.Meta)
		if m, ok := s.match(n.Service.ID, details...); ok && canReadInstance(env.rights(), *n) {
			if n.Service.Kind == wire.ServiceKindConnectProxy {
				m.Rank += rankProxy
			}
			s.add(m, n.Service.Service, n.Node.Node, n.Service.ID)
		}
	}
}

// imports adds the services of peers to the group of services. Their path is the name and the peer.
func (s *searcher) imports(view *state.View) {
	_, all := view.Imported("").ServiceDump(nil, new(wire.ServiceKindTypical))
	found := map[[2]string]bool{}
	for _, n := range all[:min(len(all), maxSearched)] {
		path := [2]string{n.Service.Service, n.Service.PeerName}
		if m, ok := s.match(n.Service.Service, append([]string{n.Service.PeerName, s.address(&n)}, n.Service.Tags...)...); ok && !found[path] {
			found[path] = true
			s.add(m, path[:]...)
		}
	}
}

// appendPairs appends metadata as key=value.
func (s *searcher) appendPairs(texts []string, meta map[string]string) []string {
	for key, value := range meta {
		texts = append(texts, s.joined(key, "=", value))
	}
	return texts
}

// address returns an instance's address and port as a detail.
func (s *searcher) address(n *wire.CheckServiceNode) string {
	port := strconv.AppendInt(make([]byte, 0, 8), int64(n.Service.Port), 10)
	return s.joined(cmp.Or(n.Service.Address, n.Node.Address), ":", string(port))
}

// joined returns a detail that consists of two parts, or "" if it contains no word. Only a match is then copied to the heap.
func (s *searcher) joined(first, separator, second string) string {
	low := strings.ToLower(first + separator + second)
	if slices.ContainsFunc(s.words, func(word string) bool { return strings.Contains(low, word) }) {
		return first + separator + second
	}
	return ""
}

// keys finds keys, and the outermost folders that match.
func (s *searcher) keys(env *Env) {
	found := "" // the last folder
	for e := range within(s, wire.SearchKeys, env.View.EachKey()) {
		m, ok := s.match(e.Key)
		folder := e.Key[:strings.LastIndexByte(e.Key, '/')+1]
		if !ok || !env.allows(acl.KeyRead(e.Key)) || !env.allows(acl.KeyList(folder)) {
			continue
		}
		for end := 1; end <= len(folder) && (found == "" || !strings.HasPrefix(folder, found)); end++ {
			if folder[end-1] != '/' {
				continue
			}
			if outer, ok := s.match(folder[:end]); ok {
				found = outer.Name
				s.add(outer, found)
			}
		}
		if e.Key != found {
			s.add(m, e.Key)
		}
	}
}

func (s *searcher) access(view *state.View) {
	for t := range within(s, wire.SearchTokens, view.EachToken()) {
		if m, ok := s.match(cmp.Or(t.Label(), t.AccessorID), s.asID(t.AccessorID)); ok {
			s.add(m, t.AccessorID)
		}
	}
	_, policies := view.AllACLPolicies(nil)
	for p := range within(s, wire.SearchPolicies, slices.Values(policies)) {
		if m, ok := s.match(p.Name, p.Description, s.asID(p.ID)); ok {
			s.add(m, p.ID)
		}
	}
	_, roles := view.AllACLRoles(nil, "")
	for r := range within(s, wire.SearchRoles, slices.Values(roles)) {
		if m, ok := s.match(r.Name, r.Description, s.asID(r.ID)); ok {
			s.add(m, r.ID)
		}
	}
}

// asID returns a random ID as a detail, if the text is its beginning. Short words such as "db" are in many IDs by chance.
func (s *searcher) asID(id string) string {
	const fewest = 6
	if len(s.words[0]) >= fewest && strings.HasPrefix(id, s.words[0]) {
		return id
	}
	return ""
}
