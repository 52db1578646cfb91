package wire

// SearchRequest asks for everything that has all words of a text, in any case.
type SearchRequest struct {
	Datacenter string
	Text       string
	Limit      int // of the matches of each kind
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *SearchRequest) RequestDatacenter() string { return r.Datacenter }

// SearchKind is a kind of thing that a search finds.
type SearchKind string

// The kinds that a search finds.
const (
	SearchServices      SearchKind = "service"
	SearchNodes         SearchKind = "node"
	SearchKeys          SearchKind = "key"
	SearchInstances     SearchKind = "instance"
	SearchConfigEntries SearchKind = "config-entry"
	SearchTokens        SearchKind = "token"
	SearchPolicies      SearchKind = "policy"
	SearchRoles         SearchKind = "role"
)

// SearchMatch is a thing that a search has found.
type SearchMatch struct {
	Name   string
	Path   []string // identifies it among its kind: service, node and ID of an instance; kind and name of an entry; else one name or ID
	Detail string   `json:",omitempty"` // what matches, if the name does not
	Rank   int      // 0: the text is its name; the higher, the less it fits
}

// SearchGroup has the best matches of a kind.
type SearchGroup struct {
	Kind       SearchKind
	Matches    []SearchMatch
	Count      int  // of all matches
	Incomplete bool `json:",omitempty"` // there are too many of this kind to search all
}

// SearchResult answers Internal.Search.
type SearchResult struct {
	Groups []SearchGroup
	QueryMeta
}
