package acl

import (
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

func newACLPolicyGroup(ui cli.UI) cli.Command {
	return cli.NewGroup(ui, cli.Usage{
		Name:    "acl policy",
		Summary: "Manage policies",
		About: `
Manages policies. A policy is a named set of rules that grant or deny access.
Tokens and roles are linked to policies.`,
		Example: `
$ consul acl policy create -name=app -rules=@app.hcl

$ consul acl policy list`,
	})
}

var policies = &aclObject[api.ACLPolicy]{
	aclKind: policyKind, name: "policy", text: policyText, key: func(p *api.ACLPolicy) string { return p.ID },
	create: (*api.ACL).PolicyCreate, update: (*api.ACL).PolicyUpdate, remove: (*api.ACL).PolicyDelete,
	read: (*api.ACL).PolicyRead, readByName: (*api.ACL).PolicyReadByName,
	unknown: "Error policy not found: %s", undetermined: "No such policy with name: ",
}

// policyFlags are the flags that find a policy, and those that describe one.
type policyFlags struct {
	idOrName
	description, rules string
	datacenters        cli.List
}

// addContent adds the flags for the fields of a policy, except its name.
func (f *policyFlags) addContent(c *aclCommand) {
	c.Flags.StringVar(&f.description, "description", "", "description `TEXT`")
	c.Flags.StringVar(&f.rules, "rules", "", "`RULES` in HCL or JSON, @FILE, or - for standard input")
	c.Flags.Var(&f.datacenters, "valid-datacenter", "restrict the policy to the datacenter `NAME`; can be repeated (default all datacenters)")
}

func newACLPolicyCreateCommand(ui cli.UI) cli.Command {
	c := newACLObjectCommand(ui, cli.Usage{
		Name:     "acl policy create",
		Required: "-name NAME",
		Summary:  "Create a policy",
		About:    "Creates a policy. The name must be unique, and can contain letters, digits, - and _.",
		Example: `
$ consul acl policy create -name=app -rules='key_prefix "app/" { policy = "read" }'

$ consul acl policy create -name=app -description="reads app" -rules=@app.hcl`,
	})
	f := &policyFlags{}
	c.Flags.StringVar(&f.name, "name", "", "`NAME` of the policy")
	f.addContent(c)
	return policies.createCommand(c, func(*api.ACL) (*api.ACLPolicy, error) {
		if f.name == "" {
			return nil, missingFlag("name")
		}
		rules, err := aclDocument(f.rules)
		if err != nil {
			return nil, fmt.Errorf("Error loading rules: %w", err)
		}
		return &api.ACLPolicy{Name: f.name, Description: f.description, Datacenters: f.datacenters, Rules: rules}, nil
	})
}

func newACLPolicyReadCommand(ui cli.UI) cli.Command {
	c := newACLObjectCommand(ui, cli.Usage{
		Name:    "acl policy read",
		Summary: "Show a policy",
		About:   "Shows a policy and its rules.",
		Example: "$ consul acl policy read -name=app",
	})
	f := &idOrName{}
	policies.findFlags(c, f, "read")
	return policies.printCommand(c, func(acl *api.ACL) (*api.ACLPolicy, error) {
		if f.id == "" && f.name != "" {
			return policies.getByName(c, acl, f.name, fmt.Sprintf("Error reading policy %q", "name:"+f.name))
		}
		id, err := policies.find(c, acl, f)
		if err != nil {
			return nil, err
		}
		return policies.get(c, acl, id, fmt.Sprintf("Error reading policy %q", "id:"+id))
	})
}

func newACLPolicyListCommand(ui cli.UI) cli.Command {
	c := newACLObjectCommand(ui, cli.Usage{
		Name:    "acl policy list",
		Summary: "List policies",
		About:   "Lists the policies, without their rules.",
		Example: "$ consul acl policy list",
	})
	return listCommand(c, "policy", (*api.ACL).PolicyList, policyListText)
}

func newACLPolicyUpdateCommand(ui cli.UI) cli.Command {
	c := newACLObjectCommand(ui, cli.Usage{
		Name:    "acl policy update",
		Summary: "Update a policy",
		About: `
Updates the fields that you set with flags and keeps the others. With
-no-merge, the other fields are cleared. To rename a policy, pass its -id and
the new -name.`,
		Example: `
$ consul acl policy update -name=app -rules=@app.hcl

$ consul acl policy update -id=b52fc3de -name=app-read`,
	})
	f := &policyFlags{}
	policies.findFlags(c, &f.idOrName, "update")
	f.addContent(c)
	replace := c.Flags.Bool("no-merge", false, "replace the policy, clearing fields that have no flag")
	return policies.updateCommand(c, func(acl *api.ACL) (*api.ACLPolicy, error) {
		id, err := policies.find(c, acl, &f.idOrName)
		if err != nil {
			return nil, err
		}
		rules, err := aclDocument(f.rules)
		if err != nil {
			return nil, fmt.Errorf("Error loading data source: %w", err)
		}
		if c.given("rules") && strings.TrimSpace(rules) == "" && !*replace {
			return nil, errors.New("-rules is empty, which would erase the policy's rules: check the variable or file, or add -no-merge to erase them")
		}
		policy := &api.ACLPolicy{ID: id}
		if !*replace {
			if policy, _, err = acl.PolicyRead(id, nil); err != nil {
				return nil, c.requestError(fmt.Sprintf("Error reading policy %q", id), err)
			}
		}
		setField(c, "name", &policy.Name, f.name)
		setField(c, "description", &policy.Description, f.description)
		setField(c, "rules", &policy.Rules, rules)
		setField(c, "valid-datacenter", &policy.Datacenters, []string(f.datacenters))
		return policy, nil
	})
}

func newACLPolicyDeleteCommand(ui cli.UI) cli.Command {
	c := newACLCommand(ui, cli.Usage{
		Name:    "acl policy delete",
		Summary: "Delete a policy",
		About:   "Deletes a policy. Tokens and roles that are linked to it immediately lose its permissions.",
		Example: `
$ consul acl policy delete -name=app
Policy "b52fc3de-5c73-4f33-9a2c-bd0fd4ad2e9e" deleted successfully`,
	})
	f := &idOrName{}
	policies.findFlags(c, f, "delete")
	return policies.deleteCommand(c, "ID", func(acl *api.ACL) (string, error) { return policies.find(c, acl, f) })
}
