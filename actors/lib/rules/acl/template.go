package acl

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// Template makes the rules for something with a name, such as a service.
type Template struct {
	Name        string
	ID          string
	Description string
	Schema      string // of the variables, in JSON Schema; "": there are none
	Text        string // the rules, with {{.Name}} where the variable stands

	object string // has the name, as in "service identity"
}

// Variables are the values for a template.
type Variables struct{ Name string }

// nameSchema describes the only variable that a template can have.
const nameSchema = `{
	"type": "object",
	"properties": {
		"name": {"type": "string", "minLength": 1}
	},
	"required": ["name"]
}`

// templates are sorted by name. Clients compare their texts: blanks count.
var templates = []Template{
	{
		Name: BuiltinPrefix + "api-gateway", ID: ReservedIDs + "08", Schema: nameSchema, object: "api gateway",
		Description: "Gives the token or role permissions for an API gateway: to register it, and to read the mesh, all services and all nodes.",
		Text: `mesh = "read"
node_prefix "" {
	policy = "read"
}
service_prefix "" {
	policy = "read"
}
service "{{.Name}}" {
	policy = "write"
}`,
	}, {
		Name: BuiltinPrefix + "dns", ID: ReservedIDs + "05",
		Description: "Gives the token or role permissions to answer DNS questions: to read all nodes, services and prepared queries.",
		Text: `
node_prefix "" {
	policy = "read"
}
service_prefix "" {
	policy = "read"
}
query_prefix "" {
	policy = "read"
}`,
	}, {
		Name: BuiltinPrefix + "node", ID: ReservedIDs + "04", Schema: nameSchema, object: "node identity",
		Description: "Gives the token or role permissions for the agent of a node: to register the node, and to read all services.",
		Text: `
node "{{.Name}}" {
	policy = "write"
}
service_prefix "" {
	policy = "read"
}`,
	}, {
		Name: BuiltinPrefix + "nomad-client", ID: ReservedIDs + "09",
		Description: "Gives the token or role permissions for a Nomad client: to register all services, and to read agents, nodes and keys.",
		Text: `agent_prefix "" {
  policy = "read"
}
node_prefix "" {
  policy = "read"
}
service_prefix "" {
  policy = "write"
}
key_prefix "" {
  policy = "read"
}`,
	}, {
		Name: BuiltinPrefix + "nomad-server", ID: ReservedIDs + "06",
		Description: "Gives the token or role permissions for a Nomad server: to make tokens, to register all services, and to read agents and nodes.",
		Text: `
acl = "write"
agent_prefix "" {
  policy = "read"
}
node_prefix "" {
  policy = "read"
}
service_prefix "" {
  policy = "write"
}`,
	}, {
		Name: BuiltinPrefix + "service", ID: ReservedIDs + "03", Schema: nameSchema, object: "service identity",
		Description: "Gives the token or role permissions for a service and its sidecar proxy: to register them, and to read all services and nodes.",
		Text: `
service "{{.Name}}" {
	policy = "write"
}
service "{{.Name}}-sidecar-proxy" {
	policy = "write"
}
service_prefix "" {
	policy = "read"
}
node_prefix "" {
	policy = "read"
}`,
	}, {
		Name: BuiltinPrefix + "workload-identity", ID: ReservedIDs + "07", Schema: nameSchema, object: "workload identity",
		Description: "Gives the token or role permissions for a workload identity: to read and write it.",
		Text: `identity "{{.Name}}" {
	policy = "write"
}`,
	},
}

// Templates returns the built-in templates, sorted by name.
func Templates() []Template { return append([]Template(nil), templates...) }

// TemplateByName returns the template with a name.
func TemplateByName(name string) (t Template, ok bool) {
	for _, t := range templates {
		if t.Name == name {
			return t, true
		}
	}
	return Template{}, false
}

// TemplateByID returns the template with an ID.
func TemplateByID(id string) (t Template, ok bool) {
	for _, t := range templates {
		if t.ID == id {
			return t, true
		}
	}
	return Template{}, false
}

// Validate returns an error if the template needs a variable that is missing or invalid. A
// variable that it does not need may have any value.
func (t Template) Validate(v *Variables) error {
	switch {
	case t.object == "":
		return nil
	case v == nil:
		return errors.New("1 error occurred:\n\t* Invalid type. Expected: object, given: null\n\n")
	case !validIdentity(v.Name):
		return fmt.Errorf("%s %q %s", t.object, v.Name, invalidIdentity)
	}
	return nil
}

// Rules returns the rules for variables that Validate accepts. A name that it refuses gets no
// rules: it could add some of its own.
func (t Template) Rules(v *Variables) string {
	if t.object == "" {
		return t.Text
	}
	if t.Validate(v) != nil {
		return ""
	}
	return strings.ReplaceAll(t.Text, "{{.Name}}", v.Name)
}

// ServiceIdentityRules returns the rules of the identity of a service. An invalid name gets none.
func ServiceIdentityRules(service string) string {
	t, _ := TemplateByName(BuiltinPrefix + "service")
	return t.Rules(&Variables{Name: service})
}

// NodeIdentityRules returns the rules of the identity of a node. An invalid name gets none.
// Unlike the API, it accepts upper case and dots, because a secure cluster's leader creates identities for host names.
func NodeIdentityRules(node string) string {
	if !hostName.MatchString(node) {
		return ""
	}
	t, _ := TemplateByName(BuiltinPrefix + "node")
	return strings.ReplaceAll(t.Text, "{{.Name}}", node)
}

var hostName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)
