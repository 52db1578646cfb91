package acl

import "strings"

const (
	// BuiltinPrefix begins the names of what is built in.
	BuiltinPrefix = "builtin/"

	// ReservedIDs begins the IDs of what is built in. Nothing else may have such an ID.
	ReservedIDs = "00000000-0000-0000-0000-0000000000"
)

// BuiltinPolicy is a policy that every cluster has. Only its name and description can change.
type BuiltinPolicy struct {
	ID          string
	Name        string
	Description string
	Rules       string
}

// GlobalManagement is the policy that allows everything.
var GlobalManagement = BuiltinPolicy{
	ID:          ReservedIDs + "01",
	Name:        "global-management",
	Description: "A built-in policy that grants read and write access to all Consul features",
	Rules:       everywhere(Write),
}

// GlobalReadOnly is the policy that allows to read everything but secrets.
var GlobalReadOnly = BuiltinPolicy{
	ID:          ReservedIDs + "02",
	Name:        BuiltinPrefix + "global-read-only",
	Description: "A built-in policy that grants read-only access to all Consul features",
	Rules:       everywhere(Read),
}

// everywhere returns rules with one level for all resources, in the order and form of Consul.
func everywhere(level Access) string {
	var b strings.Builder
	for _, r := range []Resource{
		ACLResource, AgentResource, EventResource, IdentityResource, KeyResource, KeyringResource, NodeResource,
		OperatorResource, MeshResource, PeeringResource, QueryResource, ServiceResource, SessionResource,
	} {
		w, _ := wordFor(r)
		set := ` = "` + string(level) + `"`
		switch {
		case !w.named:
			b.WriteString("\n" + string(r) + set)
		case w.intentions:
			b.WriteString("\n" + string(r) + prefixSuffix + " \"\" {\n\tpolicy" + set + "\n\tintentions" + set + "\n}")
		default:
			b.WriteString("\n" + string(r) + prefixSuffix + " \"\" {\n\tpolicy" + set + "\n}")
		}
	}
	return b.String()
}
