package acl

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/config"
)

// aclLinks are the things that give a token or a role its rights.
type aclLinks struct {
	policies, roles []*api.ACLLink
	services        []*api.ACLServiceIdentity
	nodes           []*api.ACLNodeIdentity
	templates       []*api.ACLTemplatedPolicy
}

func linksOfToken(t *api.ACLToken) aclLinks {
	return aclLinks{t.Policies, t.Roles, t.ServiceIdentities, t.NodeIdentities, t.TemplatedPolicies}
}

func linksOfRole(r *api.ACLRole) aclLinks {
	return aclLinks{r.Policies, nil, r.ServiceIdentities, r.NodeIdentities, r.TemplatedPolicies}
}

func (l aclLinks) setToken(t *api.ACLToken) {
	t.Policies, t.Roles, t.ServiceIdentities, t.NodeIdentities, t.TemplatedPolicies = l.policies, l.roles, l.services, l.nodes, l.templates
}

func (l aclLinks) setRole(r *api.ACLRole) {
	r.Policies, r.ServiceIdentities, r.NodeIdentities, r.TemplatedPolicies = l.policies, l.services, l.nodes, l.templates
}

// with returns the links and those of more. A link of more replaces the one to the same object.
func (l aclLinks) with(more aclLinks) aclLinks {
	same := func(a, b *api.ACLLink) bool { return a.ID != "" && a.ID == b.ID || a.Name != "" && a.Name == b.Name }
	return aclLinks{
		policies: merge(l.policies, more.policies, same),
		roles:    merge(l.roles, more.roles, same),
		services: merge(l.services, more.services, func(a, b *api.ACLServiceIdentity) bool { return a.ServiceName == b.ServiceName }),
		nodes:    merge(l.nodes, more.nodes, func(a, b *api.ACLNodeIdentity) bool { return *a == *b }),
		templates: merge(l.templates, more.templates, func(a, b *api.ACLTemplatedPolicy) bool {
			return a.TemplateName == b.TemplateName && templateVariable(a) == templateVariable(b)
		}),
	}
}

// replacedBy returns the links, but of each kind that other has, only those of other.
func (l aclLinks) replacedBy(other aclLinks) aclLinks {
	return aclLinks{
		policies:  either(other.policies, l.policies),
		roles:     either(other.roles, l.roles),
		services:  either(other.services, l.services),
		nodes:     either(other.nodes, l.nodes),
		templates: either(other.templates, l.templates),
	}
}

func either[T any](first, second []T) []T {
	if len(first) > 0 {
		return first
	}
	return second
}

// merge returns the items of list, followed by those of more. Of items that are the same, the last one counts.
func merge[T any](list, more []T, same func(a, b T) bool) []T {
	merged := slices.Clone(list)
	for _, item := range more {
		if i := slices.IndexFunc(merged, func(old T) bool { return same(old, item) }); i >= 0 {
			merged[i] = item
		} else {
			merged = append(merged, item)
		}
	}
	return merged
}

func templateVariable(t *api.ACLTemplatedPolicy) string {
	if t.TemplateVariables == nil {
		return ""
	}
	return t.TemplateVariables.Name
}

// linkFlags are the flags that name links.
type linkFlags struct {
	policyIDs, policyNames, roleIDs, roleNames, services, nodes cli.List
	template, templateFile                                      string
	variables                                                   *templateVariables // those of template
}

// several ends the help of a flag that collects values.
const several = "; can be repeated"

// addLinkFlags adds the flags for policies and identities. prefix is the beginning of their names,
// such as "append-". verb begins their help.
func (c *aclCommand) addLinkFlags(f *linkFlags, prefix, verb string) {
	c.Flags.Var(&f.policyIDs, prefix+"policy-id", verb+" the policy with this `ID` or unique ID prefix"+several)
	c.Flags.Var(&f.policyNames, prefix+"policy-name", verb+" the policy `NAME`"+several)
	c.Flags.Var(&f.services, prefix+"service-identity", verb+" the service identity `NAME[:DC,...]`"+several)
	c.Flags.Var(&f.nodes, prefix+"node-identity", verb+" the node identity `NAME:DC`"+several)
}

// addTemplateFlags adds the flags for templated policies, whose variables -var has.
func (c *aclCommand) addTemplateFlags(f *linkFlags, prefix, verb string, variables *templateVariables) {
	f.variables = variables
	c.Flags.StringVar(&f.template, prefix+"templated-policy", "", verb+" the templated policy `NAME`; set its variables with -var")
	c.Flags.StringVar(&f.templateFile, prefix+"templated-policy-file", "", verb+" the templated policies in `FILE` (HCL or JSON)")
}

// variablesFlag adds -var and returns its value.
func (c *aclCommand) variablesFlag() *templateVariables {
	v := &templateVariables{separator: ":"}
	c.Flags.Var(v, "var", "templated policy variable, as `NAME:VALUE`; the only variable is \"name\"")
	return v
}

// addRoleFlags adds the flags that name roles, which only tokens have.
func (c *aclCommand) addRoleFlags(f *linkFlags, prefix, verb string) {
	c.Flags.Var(&f.roleIDs, prefix+"role-id", verb+" the role with this `ID` or unique ID prefix"+several)
	c.Flags.Var(&f.roleNames, prefix+"role-name", verb+" the role `NAME`"+several)
}

// empty reports whether none of the flags is given.
func (f *linkFlags) empty() bool {
	return len(f.policyIDs)+len(f.policyNames)+len(f.roleIDs)+len(f.roleNames)+len(f.services)+len(f.nodes) == 0 &&
		f.template == "" && f.templateFile == ""
}

// links returns the links that the flags name. The servers find policies and roles by their names.
func (f *linkFlags) links(acl *api.ACL) (l aclLinks, err error) {
	if l.services, err = serviceIdentities(f.services); err != nil {
		return l, err
	}
	if l.nodes, err = nodeIdentities(f.nodes); err != nil {
		return l, err
	}
	if l.templates, err = f.templates(); err != nil {
		return l, err
	}
	if l.policies, err = policyKind.links(acl, f.policyNames, f.policyIDs); err != nil {
		return l, err
	}
	l.roles, err = roleKind.links(acl, f.roleNames, f.roleIDs)
	return l, err
}

// changedLinks returns the links of a token or a role after an update: those that it had, of each kind
// that set has only those of set, and those of added.
func changedLinks(acl *api.ACL, had aclLinks, set, added *linkFlags) (aclLinks, error) {
	only, err := set.links(acl)
	if err != nil {
		return had, err
	}
	more, err := added.links(acl)
	return had.replacedBy(only).with(more), err
}

// links returns a link for each name and for each ID, which may be the beginning of one.
func (k aclKind) links(acl *api.ACL, names, ids []string) ([]*api.ACLLink, error) {
	var links []*api.ACLLink
	for _, name := range names {
		links = append(links, &api.ACLLink{Name: name})
	}
	for _, given := range ids {
		id, err := k.id(acl, given)
		if err != nil {
			return nil, fmt.Errorf("Error resolving %s ID %s: %w", k.word, given, err)
		}
		links = append(links, &api.ACLLink{ID: id})
	}
	return links, nil
}

// serviceIdentities parses NAME or NAME:DATACENTER,DATACENTER.
func serviceIdentities(given []string) ([]*api.ACLServiceIdentity, error) {
	var all []*api.ACLServiceIdentity
	for _, text := range given {
		name, datacenters, limited := strings.Cut(text, ":")
		if name == "" || strings.Contains(datacenters, ":") || limited && datacenters == "" {
			return nil, fmt.Errorf("Malformed -service-identity argument: %q", text)
		}
		identity := &api.ACLServiceIdentity{ServiceName: name}
		if limited {
			identity.Datacenters = strings.Split(datacenters, ",")
		}
		all = append(all, identity)
	}
	return all, nil
}

// nodeIdentities parses NAME:DATACENTER.
func nodeIdentities(given []string) ([]*api.ACLNodeIdentity, error) {
	var all []*api.ACLNodeIdentity
	for _, text := range given {
		name, datacenter, _ := strings.Cut(text, ":")
		if name == "" || datacenter == "" || strings.Contains(datacenter, ":") {
			return nil, fmt.Errorf("Malformed -node-identity argument: %q", text)
		}
		all = append(all, &api.ACLNodeIdentity{NodeName: name, Datacenter: datacenter})
	}
	return all, nil
}

// templates returns the templated policies of the flags: one with variables, or those of a file.
func (f *linkFlags) templates() ([]*api.ACLTemplatedPolicy, error) {
	switch {
	case f.template != "" && f.templateFile != "":
		return nil, errors.New("Cannot combine the use of templated-policy flag with templated-policy-file: " +
			"the first is for one templated policy, the second for several")
	case f.template != "":
		return []*api.ACLTemplatedPolicy{{TemplateName: f.template, TemplateVariables: f.variables.values}}, nil
	case f.templateFile != "":
		return readTemplates(f.templateFile)
	default:
		return nil, nil
	}
}

// templateVariables is the value of a flag for the variables of a templated policy: the name of the
// variable, a separator and the value.
type templateVariables struct {
	separator string
	values    *api.ACLTemplatedPolicyVariables // nil: none is given
}

// String implements flag.Value.
func (v *templateVariables) String() string {
	if v.values == nil {
		return ""
	}
	return "name" + v.separator + v.values.Name
}

// Set implements flag.Value.
func (v *templateVariables) Set(text string) error {
	name, value, ok := strings.Cut(text, v.separator)
	if !ok {
		return fmt.Errorf("must be NAME%sVALUE", v.separator)
	}
	v.values = &api.ACLTemplatedPolicyVariables{}
	return setTemplateVariable(v.values, name, value)
}

// setTemplateVariable sets the variable of this name, in upper or lower case.
func setTemplateVariable(values *api.ACLTemplatedPolicyVariables, name string, value any) error {
	text, isText := value.(string)
	switch {
	case !strings.EqualFold(name, "name"):
		return fmt.Errorf("unknown templated policy variable %q: the only variable is name", name)
	case !isText:
		return fmt.Errorf("the variable %s must be a string", name)
	}
	values.Name = text
	return nil
}

// templateBlock is the key of a templated policy in a file.
const templateBlock = "TemplatedPolicy"

// readTemplates reads a file with blocks such as
//
//	TemplatedPolicy "builtin/service" { Name = "web" }
func readTemplates(path string) ([]*api.ACLTemplatedPolicy, error) {
	text, err := aclText("@" + path)
	if err != nil {
		return nil, err
	}
	object, err := config.ParseObject(path, []byte(text))
	if err != nil {
		return nil, err
	}
	var all []*api.ACLTemplatedPolicy
	for _, key := range slices.Sorted(maps.Keys(object)) {
		if !strings.EqualFold(key, templateBlock) {
			return nil, fmt.Errorf("%s: unknown key %q: the file must contain blocks of the form %s \"NAME\" { Name = \"VALUE\" }", path, key, templateBlock)
		}
		found, err := templatesIn(object[key])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		all = append(all, found...)
	}
	return all, nil
}

// templatesIn returns the templated policies in the value of TemplatedPolicy: an object with their
// names as keys, or a list of such objects.
func templatesIn(value any) ([]*api.ACLTemplatedPolicy, error) {
	var all []*api.ACLTemplatedPolicy
	blocks, several := value.([]any)
	if !several {
		blocks = []any{value}
	}
	for _, block := range blocks {
		byName, ok := block.(map[string]any)
		if !ok {
			return nil, fmt.Errorf("%s has no name: write %s \"NAME\" { Name = \"VALUE\" }", templateBlock, templateBlock)
		}
		for _, name := range slices.Sorted(maps.Keys(byName)) {
			variables, ok := byName[name].(map[string]any)
			if !ok {
				return nil, fmt.Errorf("%s %q must be followed by a block with its variables", templateBlock, name)
			}
			t := &api.ACLTemplatedPolicy{TemplateName: name, TemplateVariables: &api.ACLTemplatedPolicyVariables{}}
			for key, v := range variables {
				if err := setTemplateVariable(t.TemplateVariables, key, v); err != nil {
					return nil, fmt.Errorf("%s %q: %w", templateBlock, name, err)
				}
			}
			all = append(all, t)
		}
	}
	return all, nil
}
