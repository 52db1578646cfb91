package ui

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/wire"
)

// grant is a permission in plain words, such as "may write the keys below config/". The token and role forms turn grants into a policy.
type grant struct{ Access, Resource, Name string }

// grantRows is how many grants a form has room for.
const grantRows = 4

// grantAccesses and grantResources list a grant's options, as pairs of rule keyword and label.
var (
	grantAccesses  = [][2]string{{"write", "may write"}, {"read", "may read"}, {"deny", "may not use"}}
	grantResources = [][2]string{
		{"key_prefix", "the keys below"}, {"key", "the key"}, {"service", "the service"}, {"service_prefix", "services that begin with"},
		{"node", "the node"}, {"node_prefix", "nodes that begin with"},
	}
)

// Accesses returns the choices for Access.
func (grant) Accesses() [][2]string { return grantAccesses }

// Resources returns the choices for Resource.
func (grant) Resources() [][2]string { return grantResources }

// Grants returns the form's rows. The URL parameter "folder" prefills the first row.
func (r *pageRequest) Grants() []grant {
	rows := make([]grant, grantRows)
	rows[0].Name = r.Param("folder")
	form := r.http.PostForm
	for i := range min(grantRows, len(form["access"]), len(form["resource"]), len(form["object"])) {
		rows[i] = grant{form["access"][i], form["resource"][i], strings.TrimSpace(form["object"][i])}
	}
	return rows
}

// rule returns the grant as a policy rule. "Below a/b" does not include a/bc.
func (g grant) rule() string {
	if strings.HasPrefix(g.Resource, "key") {
		g.Name = strings.TrimLeft(g.Name, "/")
	}
	if g.Resource == "key_prefix" && g.Name != "" && !strings.HasSuffix(g.Name, "/") {
		g.Name += "/"
	}
	return fmt.Sprintf("%s %q { policy = %q }\n", g.Resource, g.Name, g.Access)
}

// typedRules returns the typed rules followed by the grants. In this order, an error's line number matches the user's text. A row
// without a name is skipped only if the user has left its choices alone.
func (r *pageRequest) typedRules() (rules string, err error) {
	if typed := lines(r.http.PostForm.Get("rules")); strings.TrimSpace(typed) != "" {
		rules = strings.TrimRight(typed, "\n") + "\n"
	}
	for i, g := range r.Grants() {
		switch {
		case g.Resource == "", g == grant{Access: grantAccesses[0][0], Resource: grantResources[0][0]}:
		case g.Name == "":
			return "", &Problem{
				Status: http.StatusBadRequest, Title: fmt.Sprintf("New permission %d has no name", i+1), Text: "Nothing was saved.",
				Remedy: "Enter a name. To cover all names, reset that row's choices and add this custom rule:", Code: ruleFor(strings.TrimSuffix(g.Resource, "_prefix"), g.Access, ""),
			}
		default:
			rules += g.rule()
		}
	}
	return rules, nil
}

// replicationPolls limits the wait for a new policy's replication to 5 s.
const replicationPolls = 20

// validatedWrite is an objectEdit without its type.
type validatedWrite interface {
	validate(*pageRequest) error
	save(*pageRequest) error
}

// withGrants saves the token or role named owner. If the form adds permissions, it validates the write, creates a policy for them and
// appends it to links. If the write is then rejected after all, it deletes that policy.
func (r *pageRequest) withGrants(owner string, links *[]wire.ACLLink, write validatedWrite) error {
	rules, err := r.typedRules()
	if err != nil {
		return err
	}
	if rules == "" {
		return write.save(r)
	}
	if err := write.validate(r); err != nil {
		return err
	}
	p, owner := &wire.ACLPolicy{Rules: rules}, strings.TrimSpace(owner)
	var all []*wire.ACLPolicyStub
	if err := r.current(&all, "/v1/acl/policies", ""); err != nil {
		return err
	}
	p.Name = freePolicyName(cmp.Or(owner, r.Grants()[0].Name), all)
	if owner != "" {
		p.Description = "Created for " + servicehealth.FirstLine(owner)
	}
	create := objectEdit[wire.ACLPolicy]{what: "policy", path: "/v1/acl/policy/", fields: policyFields}
	create.write = func(_ *wire.ACLPolicy, _ url.Values, cas ...string) error { return create.put(r, p, p, cas) }
	if err := create.save(r); err != nil {
		return explain(err).showPlace(p.Rules)
	}
	for range replicationPolls { // a secondary datacenter rejects a local token until it has replicated the policy
		if r.Datacenter() == r.primaryDatacenter() || !notFound(r.current(new([]byte), create.path, p.ID)) {
			break
		}
		wallclock.Pause(r.http.Context(), leaderPoll)
	}
	*links = append(*links, wire.ACLLink{ID: p.ID})
	err = write.save(r)
	if err != nil && explain(err).Status != http.StatusServiceUnavailable { // otherwise the write may have linked it
		_ = r.write(http.MethodDelete, nil, nil, "/v1/acl/policy/", p.ID) // a leftover policy is unlinked, so it grants nothing
	}
	return err
}

// notInPolicyName matches the characters to replace in a generated policy name.
var notInPolicyName = lazyregexp.New(`[^a-z0-9_]+`)

// freePolicyName derives an unused policy name from text.
func freePolicyName(text string, all []*wire.ACLPolicyStub) string {
	const longest = 60
	like := notInPolicyName().ReplaceAllString(strings.ToLower(text), "-")
	like = cmp.Or(strings.Trim(like[:min(len(like), longest)], "-"), "policy")
	name := like
	for n := 2; slices.ContainsFunc(all, func(p *wire.ACLPolicyStub) bool { return strings.EqualFold(p.Name, name) }); n++ {
		name = fmt.Sprintf("%s-%d", like, n)
	}
	return name
}
