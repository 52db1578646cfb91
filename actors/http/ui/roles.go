package ui

import (
	"cmp"
	"net/url"
	"slices"

	"github.com/actor-consul/consul/messages/wire"
)

// rolesView is the list of roles.
type rolesView struct {
	List []*wire.ACLRole
	More more
}

func roles(r *pageRequest) (any, error) {
	var all, found []*wire.ACLRole
	if err := r.readACL(&all, "/v1/acl/roles", ""); err != nil {
		return nil, err
	}
	words := r.search()
	for _, role := range all {
		if words.matches(append(sources(role.Policies, nil, &role.ACLIdentities), role.Name, role.Description, role.ID)...) {
			found = append(found, role)
		}
	}
	byName(found, func(role *wire.ACLRole) string { return role.Name })
	view := rolesView{}
	view.List, view.More = cut(r, found)
	return view, nil
}

// sources returns the names of what gives rights, to search and to show.
func sources(policies, roles []wire.ACLLink, ids *wire.ACLIdentities) (names []string) {
	for _, l := range slices.Concat(policies, roles) {
		names = append(names, l.Name)
	}
	services, nodes, templates := identityTexts(ids)
	for _, s := range services {
		names = append(names, "service "+s)
	}
	for _, n := range nodes {
		names = append(names, "node "+n)
	}
	return append(names, templates...)
}

// roleView is a role with those who have it.
type roleView struct {
	*wire.ACLRole
	Users *users
}

func role(r *pageRequest) (any, error) {
	view := roleView{}
	err := r.readACL(&view.ACLRole, "/v1/acl/role/", r.Part("id"))
	if err != nil {
		return nil, err
	}
	view.Users, err = r.usersOf(wire.ACLBindRole, view.ID, view.Name)
	return view, err
}

// roleForm is what the form for a role shows.
type roleForm struct {
	*wire.ACLRole
	Rights *rightsForm
}

// Version returns the form's hidden field.
func (f roleForm) Version() string { return roleFields(f.ACLRole).version() }

func editRole(r *pageRequest) (any, error) {
	form := roleForm{ACLRole: new(wire.ACLRole)}
	if id := r.Part("id"); id != "" {
		if err := r.readACL(&form.ACLRole, "/v1/acl/role/", id); err != nil {
			return nil, err
		}
	}
	var err error
	form.Rights, err = r.rightsForm(form.Policies, nil, &form.ACLIdentities, false)
	return form, err
}

func roleFields(role *wire.ACLRole) formFields {
	return append(formFields{lineField("name", "Name", role.Name), lineField("description", "Description", role.Description)},
		rightsFields(role.Policies, &role.ACLIdentities)...)
}

func roleEdit(r *pageRequest) objectEdit[wire.ACLRole] {
	return objectEdit[wire.ACLRole]{what: "role", path: "/v1/acl/role/", name: r.Part("id"), fields: roleFields}
}

func saveRole(r *pageRequest) (string, error) {
	e, saved := roleEdit(r), new(wire.ACLRole)
	var granted []wire.ACLLink
	e.write = func(role *wire.ACLRole, edits url.Values, cas ...string) error {
		if err := cmp.Or(r.editRights(edits, &role.Policies, &role.ACLIdentities), r.rename(wire.ACLBindRole, &role.Name, edits)); err != nil {
			return err
		}
		applyEdit(edits, "description", &role.Description)
		role.Policies = append(role.Policies, granted...)
		return e.put(r, saved, role, cas)
	}
	if err := r.withGrants(r.http.PostForm.Get("name"), &granted, e); err != nil {
		return "", refused(err, "The role was not saved")
	}
	r.done("Saved the role " + saved.Name)
	return r.Link("acls", "roles", saved.ID), nil
}

func removeRole(r *pageRequest) (any, error) {
	shown, err := role(r)
	if err != nil {
		return nil, err
	}
	role := shown.(roleView)
	return removal{
		What: "the role", Name: role.Name, Users: role.Users, Back: r.Link("acls", "roles", role.ID), Version: roleFields(role.ACLRole).version(),
		Effect: "Its policies are kept. Tokens with this role lose its permissions immediately.",
	}, nil
}

func deleteRole(r *pageRequest) (string, error) {
	return roleEdit(r).remove(r, r.Link("acls", "roles"))
}
