package ui

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/wire"
)

// loginFields are the names of what is known about a login, such as value.team. The selectors of binding rules ask about
// them.
type loginFields []string

// fieldsOf returns what the selectors of an auth method can ask about.
func fieldsOf(m *wire.ACLAuthMethod) (names loginFields) {
	switch m.Type {
	case "kubernetes":
		return loginFields{"serviceaccount.namespace", "serviceaccount.name", "serviceaccount.uid"}
	case "aws-iam":
		names = loginFields{"entity_name", "entity_id", "account_id"}
		if details, _ := m.Config["EnableIAMEntityDetails"].(bool); details {
			names = append(names, "entity_path")
		}
		tags, _ := m.Config["IAMEntityTags"].([]any)
		for _, tag := range tags {
			names = append(names, "entity_tags."+fmt.Sprint(tag))
		}
		return names
	}
	for _, mapping := range []struct{ field, prefix string }{{"ClaimMappings", "value."}, {"ListClaimMappings", "list."}} {
		claims, _ := m.Config[mapping.field].(map[string]any)
		for _, claim := range slices.Sorted(maps.Keys(claims)) {
			names = append(names, mapping.prefix+fmt.Sprint(claims[claim]))
		}
	}
	return names
}

// Example returns a selector for the first of them.
func (f loginFields) Example() string {
	if strings.HasPrefix(f[0], "list.") {
		return `"web" in ` + f[0]
	}
	return f[0] + ` == "web"`
}

// Variable returns what a name can contain, such as ${value.team}. It is empty if a login has only lists.
func (f loginFields) Variable() string {
	if len(f) == 0 || strings.HasPrefix(f[0], "list.") {
		return ""
	}
	return "${" + f[0] + "}"
}

// mapped finds the names of claims in a selector, and texts in quotes, which may look like such names.
var mapped = lazyregexp.New("\"[^\"]*\"|`[^`]*`|\\b(?:value|list)\\.[\\w/]+")

// checkSelector refuses a selector with a name that no claim is mapped to. The API accepts it.
func checkSelector(selector string, m *wire.ACLAuthMethod) error {
	known := fieldsOf(m)
	for _, place := range mapped().FindAllStringIndex(selector, -1) {
		name := selector[place[0]:place[1]]
		if m.Type != "jwt" && m.Type != "oidc" || strings.ContainsAny(name, "\"`") || slices.Contains(known, name) {
			continue
		}
		line, column := placeOf(selector, place[0])
		return &Problem{
			Status: http.StatusBadRequest, Title: "No login has " + name, Text: "The configuration of " + m.Name + " maps no claim to it. Nothing was saved.",
			Remedy: "Correct the name, or add the claim to ClaimMappings or ListClaimMappings first.", Code: pointAt(selector, line, column),
		}
	}
	return nil
}

// selectorPlace finds where a mistake is in a selector: Selector is invalid: 1:7 (6): no match found.
var selectorPlace = lazyregexp.New(`Selector is invalid: (\d+):(\d+)`)

// showSelector adds the line with the mistake to an error of the API about a selector.
func (p *Problem) showSelector(text string) *Problem {
	if m := selectorPlace().FindStringSubmatch(p.Text); m != nil {
		line, _ := strconv.Atoi(m[1]) // at most too long for a line of the text
		column, _ := strconv.Atoi(m[2])
		p.Code = pointAt(text, line, column)
	}
	return p
}
