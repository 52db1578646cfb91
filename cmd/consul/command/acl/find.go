package acl

import (
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/nearest"
	"github.com/actor-consul/consul/messages/lazyregexp"
)

// anonymousTokenID is the accessor ID of the token that a request without a token uses.
const anonymousTokenID = "00000000-0000-0000-0000-000000000002"

// aclKind is a kind of ACL object that users name by its ID, by the beginning of its ID or by its name.
type aclKind struct {
	word string // in Consul's error texts
	list func(*api.ACL) ([]api.ACLLink, error)
}

var (
	policyKind = aclKind{"policy", func(acl *api.ACL) ([]api.ACLLink, error) {
		list, _, err := acl.PolicyList(nil)
		return linksTo(list, func(p *api.ACLPolicyListEntry) api.ACLLink { return api.ACLLink{ID: p.ID, Name: p.Name} }), err
	}}
	roleKind = aclKind{"role", func(acl *api.ACL) ([]api.ACLLink, error) {
		list, _, err := acl.RoleList(nil)
		return linksTo(list, func(r *api.ACLRole) api.ACLLink { return api.ACLLink{ID: r.ID, Name: r.Name} }), err
	}}
	tokenKind = aclKind{"token", func(acl *api.ACL) ([]api.ACLLink, error) {
		list, _, err := acl.TokenList(nil)
		return linksTo(list, func(t *api.ACLTokenListEntry) api.ACLLink { return api.ACLLink{ID: t.AccessorID} }), err
	}}
	bindingRuleKind = aclKind{"rule", func(acl *api.ACL) ([]api.ACLLink, error) {
		list, _, err := acl.BindingRuleList("", nil)
		return linksTo(list, func(r *api.ACLBindingRule) api.ACLLink { return api.ACLLink{ID: r.ID} }), err
	}}
	authMethodKind = aclKind{"auth method", func(acl *api.ACL) ([]api.ACLLink, error) {
		list, _, err := acl.AuthMethodList(nil)
		return linksTo(list, func(m *api.ACLAuthMethodListEntry) api.ACLLink { return api.ACLLink{Name: m.Name} }), err
	}}
	templateKind = aclKind{"templated policy", func(acl *api.ACL) ([]api.ACLLink, error) {
		all, _, err := acl.TemplatedPolicyList(nil)
		var links []api.ACLLink
		for name := range all {
			links = append(links, api.ACLLink{Name: name})
		}
		return links, err
	}}
)

func linksTo[T any](objects []T, link func(T) api.ACLLink) []api.ACLLink {
	links := make([]api.ACLLink, len(objects))
	for i, o := range objects {
		links[i] = link(o)
	}
	return links
}

// id returns the ID of the object that given means: its ID, the beginning of its ID, or its name.
func (k aclKind) id(acl *api.ACL, given string) (string, error) {
	const wholeID = len(anonymousTokenID)
	switch {
	case len(given) == wholeID:
		return given, nil
	case k.word == tokenKind.word && given == "anonymous":
		return anonymousTokenID, nil
	}
	all, err := k.list(acl)
	if err != nil {
		return "", err
	}
	return k.match(all, given)
}

// match returns the ID of the object that has the name, or else of the only one whose ID begins with it.
func (k aclKind) match(all []api.ACLLink, given string) (string, error) {
	if given == "" { // it is a prefix of every ID
		return "", fmt.Errorf("The %s ID is empty; check for an unset variable", k.word)
	}
	var found []string
	for _, o := range all {
		if o.Name == given {
			return o.ID, nil
		}
		if strings.HasPrefix(o.ID, given) {
			found = append(found, o.ID)
		}
	}
	switch len(found) {
	case 0:
		return "", fmt.Errorf("No such %s ID with prefix: %s", k.word, given)
	case 1:
		return found[0], nil
	default:
		return "", fmt.Errorf("Partial %s ID is not unique", k.word)
	}
}

// near returns the end of an error about a name that does not exist: a question with the most similar
// name, or "" if none is similar. It ignores errors: the caller has one to report already.
func (k aclKind) near(acl *api.ACL, name string) string {
	all, err := k.list(acl)
	if err != nil {
		return ""
	}
	names := make([]string, len(all))
	for i, o := range all {
		names[i] = o.Name
	}
	if word := nearest.Word(name, names); word != "" {
		return fmt.Sprintf("; did you mean %q?", word)
	}
	return ""
}

// unknownLink matches the error of a server about a link to an object that does not exist.
var unknownLink = lazyregexp.New(`[Nn]o such ACL (policy|role) with name "([^"]+)"|auth method with name "([^"]+)"|[Ii]nvalid templated (?:policy )?[Nn]ame: (\S+)`)

// suggest adds the most similar name to the error of a server about a name that does not exist.
func suggest(acl *api.ACL, err error) error {
	var refused api.StatusError
	if !errors.As(err, &refused) || strings.Contains(refused.Body, "did you mean") {
		return err
	}
	match := unknownLink().FindStringSubmatch(refused.Body)
	if match == nil {
		return err
	}
	end := ""
	switch {
	case match[1] == policyKind.word:
		end = policyKind.near(acl, match[2])
	case match[1] == roleKind.word:
		end = roleKind.near(acl, match[2])
	case match[3] != "":
		end = authMethodKind.near(acl, match[3])
	default:
		end = templateKind.near(acl, match[4])
	}
	return fmt.Errorf("%w%s", err, end)
}
