package ui

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

// tokensView is the list of tokens.
type tokensView struct {
	List     []tokenRow
	OfAgents int // the agents' own tokens that the list omits
	More     more
}

type tokenRow struct{ *wire.ACLToken }

// Name returns what people call the token.
func (t tokenRow) Name() string { return tokenName(t.ACLToken) }

// Sources returns what gives the token its rights.
func (t tokenRow) Sources() []string { return sources(t.Policies, t.Roles, &t.ACLIdentities) }

// Manages reports that the token may do everything.
func (t tokenRow) Manages() bool {
	return slices.ContainsFunc(t.Policies, func(l wire.ACLLink) bool { return l.ID == wire.ACLPolicyGlobalManagementID })
}

// ExpiresSoon reports that the token expires within a week.
func (t tokenRow) ExpiresSoon() bool {
	return t.Expires() && time.Until(*t.ExpirationTime) < 7*24*time.Hour
}

// ofAgent reports whether a secure cluster has issued the token to an agent. A token with further permissions never counts as one,
// whatever its description says.
func (t tokenRow) ofAgent() bool {
	return strings.HasSuffix(t.Description, " (replaced if deleted)") && len(t.Sources()) == 1 &&
		(len(t.NodeIdentities) == 1 || len(t.Policies) == 1 && strings.HasPrefix(t.Policies[0].Name, "agent-dns"))
}

// tokens shows the tokens that match the search, the newest first. It lists the agents' own tokens only on request or in a search.
func tokens(r *pageRequest) (any, error) {
	all, err := r.tokenRows()
	if err != nil {
		return nil, err
	}
	words := r.search()
	found := matching(words, all, func(t tokenRow) []string {
		return append(t.Sources(), t.Name(), t.Description, t.AccessorID, t.AuthMethod)
	})
	view := tokensView{}
	if r.Secure() && len(words) == 0 && r.Param("all") == "" {
		found = slices.DeleteFunc(found, tokenRow.ofAgent)
		view.OfAgents = len(all) - len(found)
	}
	view.List, view.More = cut(r, found)
	return view, nil
}

// tokenRows returns all tokens, the newest first.
func (r *pageRequest) tokenRows() ([]tokenRow, error) {
	type plain wire.ACLToken // without the methods that read what users write, which take most of the time
	var all []*plain
	if err := r.readACL(&all, "/v1/acl/tokens", ""); err != nil {
		return nil, err
	}
	rows := make([]tokenRow, len(all))
	for i, t := range all {
		rows[i] = tokenRow{(*wire.ACLToken)(t)}
	}
	slices.SortFunc(rows, func(a, b tokenRow) int {
		return cmp.Or(b.CreateTime.Compare(a.CreateTime), strings.Compare(a.AccessorID, b.AccessorID))
	})
	return rows, nil
}
