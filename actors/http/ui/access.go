package ui

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// accessPages are the lists of access control, and their names.
var accessPages = []struct{ path, name string }{
	{"tokens", "Tokens"}, {"policies", "Policies"}, {"roles", "Roles"}, {"auth-methods", "Auth methods"}, {"explain", "Explain permissions"},
}

// AccessPages returns the choices above each page of access control.
func (r *pageRequest) AccessPages() (all []menuEntry) {
	for _, p := range accessPages {
		all = append(all, menuEntry{p.name, r.Link("acls", p.path), strings.HasPrefix(r.page.path, "acls/"+p.path)})
	}
	if r.Secure() {
		all = append(all, menuEntry{"Enrollment", r.Link("acls", "enrollment"), r.page.path == "acls/enrollment"})
	}
	return all
}

// readACL reads an object or a list of access control. If the user has not logged in, the error says how
// to get the first token. The other users can always see their own one.
func (r *pageRequest) readACL(into any, path, name string, params ...string) error {
	err := r.read(into, path, name, params...)
	if lacking(err) == nil {
		return err
	}
	p := explain(err)
	if r.secret != "" {
		p.Next = &menuEntry{Name: "See your own token", Link: r.Link("acls", "tokens", "self")}
		return p
	}
	p = &Problem{
		Status: p.Status, Title: "Log in to view this page", Text: "ACLs are enabled, and you are not logged in.",
		Remedy: "Log in with a token that has acl:read.", Login: true,
	}
	if r.Secure() {
		return p
	}
	p.Remedy += " A new cluster has no such token yet: create the first one."
	if r.ui.cfg.ReadOnly {
		p.Code = "consul acl bootstrap"
	} else {
		p.Next = &menuEntry{Name: "Create the first token", Link: r.Link("acls", "bootstrap")}
	}
	return p
}

// current reads what the leader has now. Changes compare it with what the user has seen.
func (r *pageRequest) current(into any, path, name string, params ...string) error {
	got, err := r.askLeader(http.MethodGet, address(path, name, r.query(params)), nil)
	if err != nil && r.http.Method == http.MethodPost {
		return deniedChange(err)
	} else if err != nil {
		return err
	}
	return got.decode(into)
}

// users are what depends on a policy, a role or an auth method.
type users struct {
	Tokens []*wire.ACLToken
	Roles  []*wire.ACLRole
	Logins []*wire.ACLBindingRule // give the policy or the role to new tokens
	Rules  []bindingRule          // of the auth method
}

// Any reports that there are some.
func (u *users) Any() bool { return len(u.Tokens)+len(u.Roles)+len(u.Logins)+len(u.Rules) > 0 }

// usersOf finds the users of a policy or a role. bind is wire.ACLBindPolicy or wire.ACLBindRole.
func (r *pageRequest) usersOf(bind, id, name string) (*users, error) {
	u := new(users)
	if err := r.read(&u.Tokens, "/v1/acl/tokens", "", bind, id); err != nil {
		return nil, err
	}
	if bind == wire.ACLBindPolicy {
		if err := r.read(&u.Roles, "/v1/acl/roles", "", bind, id); err != nil {
			return nil, err
		}
	}
	var rules []*wire.ACLBindingRule
	if err := r.read(&rules, "/v1/acl/binding-rules", ""); err != nil {
		return nil, err
	}
	for _, rule := range rules {
		if rule.BindType == bind && strings.EqualFold(rule.BindName, name) {
			u.Logins = append(u.Logins, rule)
		}
	}
	return u, nil
}

// removal is the question before something is deleted.
type removal struct {
	What, Name string // "the policy", "app"
	Effect     string // what happens then
	Users      *users // what depends on it. Optional.
	Back       string // the page of what may be deleted
	Version    string // delete this version only. Optional.
}

// tokenName returns what people call a token.
func tokenName(t *wire.ACLToken) string {
	if t.AccessorID == wire.ACLTokenAnonymousID {
		return cmp.Or(t.Label(), "Anonymous Token")
	}
	return cmp.Or(loginName(t), t.Label(), t.AccessorID)
}

// loginName returns a short name for a token whose description ends in a login's metadata as JSON, or "". Nomad names the workload in
// requested_by.
func loginName(t *wire.ACLToken) string {
	if t.AuthMethod == "" {
		return ""
	}
	var meta map[string]string
	text, encoded, _ := strings.Cut(t.Description, ": ")
	if err := json.Unmarshal([]byte(encoded), &meta); err != nil {
		return ""
	}
	values := strings.Join(slices.Sorted(maps.Values(meta)), ", ")
	return fmt.Sprintf("%s (%.60s)", cmp.Or(t.Name, text), cmp.Or(meta["requested_by"], values))
}

// builtIn reports that an object belongs to Consul and cannot be deleted.
func builtIn(id string) bool { return strings.HasPrefix(id, wire.ACLReservedPrefix) }

// commas returns the items of a text that are separated by commas or spaces.
func commas(text string) []string {
	return strings.FieldsFunc(text, func(c rune) bool { return c == ',' || c == ' ' || c == '\n' || c == '\r' || c == '\t' })
}

// lines returns a text from a form as it was typed: browsers send each end of a line as two characters.
func lines(text string) string { return strings.ReplaceAll(text, "\r\n", "\n") }

// byName sorts a list by name.
func byName[T any](list []T, name func(T) string) {
	slices.SortStableFunc(list, func(a, b T) int { return cmp.Compare(strings.ToLower(name(a)), strings.ToLower(name(b))) })
}

// checkVersion returns a conflict unless the form's field "index" has the current version. The form then comes back with that version.
// changed says what has changed, and current shows the content that the form would overwrite, if any.
func (r *pageRequest) checkVersion(version, changed, current string) error {
	if r.http.PostForm.Get("index") == version {
		return nil
	}
	r.http.PostForm.Set("index", version)
	remedy := "Your request was not applied. Submit it again if you still want it."
	if current != "" {
		remedy += " This is the current version:"
	}
	return &Problem{Status: http.StatusConflict, Title: "Edit conflict", Text: changed, Remedy: remedy, Code: current}
}

// version returns the version of an object for the forms that change it.
func version(index uint64) string { return strconv.FormatUint(index, 10) }
