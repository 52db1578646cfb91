package wire

// SearchRequest searches for objects that match every word in Text, ignoring case.
type SearchRequest struct {
	Datacenter string
	Text       string
	Limit      int // the maximum number of matches per kind
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *SearchRequest) RequestDatacenter() string { return r.Datacenter }

// SearchKind is a kind of searchable object.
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

// SearchMatch is one search result.
type SearchMatch struct {
	Name   string
	Path   []string // identifies it among its kind: service, node and ID of an instance; kind and name of an entry; else one name or ID
	Detail string   `json:",omitempty"` // what matches, if the name does not
	Rank   int      // 0: an exact name match; higher ranks are weaker matches
}

// SearchGroup holds the best matches of one kind.
type SearchGroup struct {
	Kind       SearchKind
	Matches    []SearchMatch
	Count      int  // the total number of matches
	Incomplete bool `json:",omitempty"` // there are too many of this kind to search all
}

// SearchResult is the response to Internal.Search.
type SearchResult struct {
	Groups []SearchGroup
	QueryMeta
}
