package ui

import (
	"embed"
	"html/template"
	"net/http"
	"slices"
	"sync"
)

// A page is an address with what it shows. Its template is a file in the folder templates.
type page struct {
	path     string // below the datacenter; a pattern of http.ServeMux, such as services/{name}/instances
	section  string // the entry of the menu that it belongs to; the first page of a section is the entry's target
	template string // the name of the file without .html

	// view makes what the template shows as .View. It reads with request.read.
	view func(*pageRequest) (any, error)
	// change makes the change that a form of the page asks for, and returns the address to show next. If the
	// address is empty, the page is shown again, such as with a question about what was typed. Optional.
	change func(*pageRequest) (to string, err error)
	// choose returns one of several pages that share a path. It replaces view and change. Optional.
	choose func(*http.Request) *page
	// once marks a view with side effects, which live updates must not repeat.
	once bool
}

// pages returns all pages. The order of the sections is that of the menu, by how often people need them; the first page is
// the start page.
func pages() []page {
	return slices.Concat([]page{
		{path: "overview", section: "Overview", template: "overview", view: overview},
		{path: "alarm", template: "empty", view: alarmText},
		{path: "search", template: "search", view: searchAll},

		{path: "services", section: "Services", template: "services", view: services},
		{path: "services/{name}", section: "Services", template: "empty", view: func(r *pageRequest) (any, error) {
			return nil, redirect(r.Link("services", r.Part("name"), "instances"))
		}},
		{path: "services/{name}/instances", section: "Services", template: "service", view: service},
		{path: "services/{name}/tags", section: "Services", template: "service_tags", view: serviceTags},
		{path: "services/{name}/instances/{node}/{id}", section: "Services", template: "instance", view: instance},
		{path: "services/{name}/history", section: "Services", template: "hour", view: lastHour},
		{path: "services/{name}/instances/{node}/{id}/maintenance", section: "Services", template: "maintenance", view: maintenancePage, change: changeMaintenance},
		{path: "services/{name}/instances/{node}/{id}/remove", section: "Services", template: "removal", view: deregistrationPage, change: deregister},
		{path: "services/{name}/instances/{node}/{id}/{part}", section: "Services", template: "empty", view: func(r *pageRequest) (any, error) {
			return nil, redirect(r.Link("services", r.Part("name"), "instances", r.Part("node"), r.Part("id")))
		}},

		{path: "nodes", section: "Nodes", template: "nodes", view: nodes},
		{path: "nodes/{name}", section: "Nodes", template: "node", view: node},
		{path: "nodes/{name}/maintenance", section: "Nodes", template: "maintenance", view: maintenancePage, change: changeMaintenance},
		{path: "nodes/{name}/remove", section: "Nodes", template: "removal", view: deregistrationPage, change: deregister},
		{path: "nodes/{name}/{part}", section: "Nodes", template: "empty", view: nodePart},

		{path: "kv", section: "Key/Value", template: "kv_folder", choose: kvPage},
		{path: "kv/{key...}", section: "Key/Value", template: "kv_folder", choose: kvPage},
	}, pagesOfMesh(), pagesOfAccess(), []page{
		{path: "sessions", section: "Sessions", template: "sessions", view: sessions},
		{path: "sessions/{id}/destroy", section: "Sessions", template: "session_destroy", view: endingSession, change: destroySession},

		{path: "agent", section: "Agent", template: "agent", view: agent, change: maintain},
		{path: "agent/members", section: "Agent", template: "agent_members", view: membersPage},
		{path: "agent/servers", section: "Agent", template: "agent_servers", view: serversPage},
		{path: "agent/top", section: "Agent", template: "agent_top", view: topPage},
		{path: "agent/actors", section: "Agent", template: "agent_actors", view: actorsPage},
		{path: "agent/log", section: "Agent", template: "agent_log", view: logPage},
		{path: "agent/log/text", section: "Agent", template: "empty", view: logText},
		{path: LeavePath, section: "Agent", template: "agent_leave", view: leavePage, change: leave},
	})
}

func pagesOfAccess() []page {
	return []page{
		{path: "acls/tokens", section: "ACLs", template: "acl_tokens", view: tokens},
		{path: "acls/tokens/create", section: "ACLs", template: "acl_token_form", view: editToken, change: saveToken},
		{path: "acls/tokens/{id}", section: "ACLs", template: "acl_token", view: token},
		{path: "acls/tokens/{id}/edit", section: "ACLs", template: "acl_token_form", view: editToken, change: saveToken},
		{path: "acls/tokens/{id}/clone", section: "ACLs", template: "acl_token_clone", view: token, change: cloneToken},
		{path: "acls/tokens/{id}/delete", section: "ACLs", template: "removal", view: removeToken, change: deleteToken},
		{path: "acls/policies", section: "ACLs", template: "acl_policies", view: policies},
		{path: "acls/policies/create", section: "ACLs", template: "acl_policy_form", view: editPolicy, change: savePolicy},
		{path: "acls/policies/{id}", section: "ACLs", template: "acl_policy", view: policyPage},
		{path: "acls/policies/{id}/edit", section: "ACLs", template: "acl_policy_form", view: editPolicy, change: savePolicy},
		{path: "acls/policies/{id}/delete", section: "ACLs", template: "removal", view: removePolicy, change: deletePolicy},
		{path: "acls/roles", section: "ACLs", template: "acl_roles", view: roles},
		{path: "acls/roles/create", section: "ACLs", template: "acl_role_form", view: editRole, change: saveRole},
		{path: "acls/roles/{id}", section: "ACLs", template: "acl_role", view: role},
		{path: "acls/roles/{id}/edit", section: "ACLs", template: "acl_role_form", view: editRole, change: saveRole},
		{path: "acls/roles/{id}/delete", section: "ACLs", template: "removal", view: removeRole, change: deleteRole},
		{path: "acls/auth-methods", section: "ACLs", template: "acl_auth_methods", view: authMethods},
		{path: "acls/auth-methods/~/create", section: "ACLs", template: "acl_auth_method_form", view: editAuthMethod, change: saveAuthMethod}, // no method has the name ~
		{path: "acls/auth-methods/{name}", section: "ACLs", template: "acl_auth_method", view: authMethod},
		{path: "acls/auth-methods/{name}/edit", section: "ACLs", template: "acl_auth_method_form", view: editAuthMethod, change: saveAuthMethod},
		{path: "acls/auth-methods/{name}/delete", section: "ACLs", template: "removal", view: removeAuthMethod, change: deleteAuthMethod},
		{path: "acls/auth-methods/{name}/rules/create", section: "ACLs", template: "acl_binding_rule_form", view: editBindingRule, change: saveBindingRule},
		{path: "acls/auth-methods/{name}/rules/{id}/edit", section: "ACLs", template: "acl_binding_rule_form", view: editBindingRule, change: saveBindingRule},
		{path: "acls/auth-methods/{name}/rules/{id}/delete", section: "ACLs", template: "removal", view: removeBindingRule, change: deleteBindingRule},
		{path: "acls/explain", section: "ACLs", template: "acl_explain", view: explainRight},
		{path: "acls/enrollment", section: "ACLs", template: "acl_enrollment", view: enrollment},
		{path: "acls/bootstrap", section: "ACLs", template: "acl_bootstrap", view: bootstrapPage, change: bootstrap},
	}
}

// pagesOfMesh returns the pages of the service mesh, also those of single services.
func pagesOfMesh() []page {
	return []page{
		{path: "mesh", section: "Mesh", template: "mesh", view: meshPage},
		{path: "mesh/gateways", section: "Mesh", template: "mesh_gateways", view: gateways},
		{path: "mesh/proxies", section: "Mesh", template: "mesh_proxies", view: proxiesPage},
		{path: "mesh/certificates", section: "Mesh", template: "mesh_certificates", view: certificates},
		{path: "mesh/certificates/rotate", section: "Mesh", template: "mesh_rotate", view: rotationPage, change: rotateRoot},

		{path: "intentions", section: "Mesh", template: "intentions", view: intentions},
		{path: "intentions/create", section: "Mesh", template: "intention", view: newIntention, change: createIntention},
		{path: "intentions/audit", section: "Mesh", template: "intention_audit", view: intentionAudit, change: createMissingIntentions},
		{path: "intentions/{id}", section: "Mesh", template: "empty", view: intentionByID},
		{path: "intentions/{source}/{destination}", section: "Mesh", template: "intention", view: intention, change: changeIntention},
		{path: "intentions/{source}/{destination}/delete", section: "Mesh", template: "removal", view: removeIntention, change: deleteIntention},

		{path: "services/{name}/topology", section: "Services", template: "topology", view: topology},
		{path: "services/{name}/traffic", section: "Services", template: "service_traffic", view: serviceTraffic},
		{path: "services/{name}/routing", section: "Services", template: "routing", view: routing, change: saveWeights},
		{path: "services/{name}/canary", section: "Services", template: "canary", view: canaryPage, change: startCanary},
		{path: "services/{name}/intentions", section: "Services", template: "service_intentions", view: serviceIntentions},
		{path: "services/{name}/intentions/{id}", section: "Services", template: "empty", view: intentionByID},
		{path: "services/{name}/upstreams", section: "Services", template: "empty", view: toService("topology")}, // of an ingress gateway
		{path: "services/{name}/services", section: "Services", template: "empty", view: toService("topology")},  // of a terminating gateway
		{path: "routing-config/{name}", section: "Services", template: "empty", view: toService("routing")},

		{path: "peers", section: "Mesh", template: "peerings", view: peeringsPage},
		{path: "peers/~/create", section: "Mesh", template: "peering_form", view: newPeering, change: createPeering}, // no peer has the name ~
		{path: "peers/{name}", section: "Mesh", template: "peering", view: peeringPage, change: changeExports},
		{path: "peers/{name}/stop", section: "Mesh", template: "peering_stop", view: stopExportPage, change: changeExports},
		{path: "peers/{name}/delete", section: "Mesh", template: "removal", view: removePeering, change: deletePeering},
		{path: "peers/{name}/{part}", section: "Mesh", template: "empty", view: peeringPart},

		{path: "config", section: "Mesh", template: "config_entries", view: configEntries},
		{path: "config/create", section: "Mesh", template: "config_entry_form", view: newConfigEntry, change: saveConfigEntry},
		{path: "config/{kind}/{name}", section: "Mesh", template: "config_entry", view: configEntry},
		{path: "config/{kind}/{name}/edit", section: "Mesh", template: "config_entry_form", view: configEntry, change: saveConfigEntry},
		{path: "config/{kind}/{name}/delete", section: "Mesh", template: "removal", view: removeConfigEntry, change: deleteConfigEntry},
	}
}

//go:embed templates/*.html
var templateFiles embed.FS

// sharedTemplates are the frame (layout.html) and the parts that pages share (parts*.html).
var sharedTemplates = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("").Funcs(functions).ParseFS(templateFiles, "templates/layout.html", "templates/parts*.html"))
})

// parseTemplates returns the template of each page. It is parsed when the page is first shown: each has a copy of the shared ones,
// which would take megabytes in agents that no browser visits.
func parseTemplates(pages []page) map[string]func() *template.Template {
	all := map[string]func() *template.Template{}
	for _, p := range slices.Concat(pages, kvPages, []page{{template: "login"}, {template: "empty"}, {template: "typed"}}) {
		all[p.template] = sync.OnceValue(func() *template.Template {
			text, err := templateFiles.ReadFile("templates/" + p.template + ".html")
			if err != nil {
				panic(err) // a page without a template
			}
			t := template.Must(sharedTemplates().Clone())
			template.Must(t.New("page").Parse(string(text)))
			return t
		})
	}
	return all
}
