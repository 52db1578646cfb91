package ui

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// perRequest is the form's action for an intention with L7 permissions.
const perRequest = "l7"

// intentionView is an intention, or the form for a new one.
type intentionView struct {
	*wire.Intention
	New      bool
	Version  string   // of what a user can change
	Services []string // names to choose from

	Choice      string           // allow, deny or perRequest
	Permissions []permissionForm // as the form shows them
	Focus       string           // the ID of the field that a button has added or moved
	Protocol    *protocolNeed
	Default     string // the default intention policy; empty: unknown
}

// LiteralPeer reports whether peer:PEER/SERVICE is stored as the name of a local service.
func (v intentionView) LiteralPeer() bool { return !v.New && wire.HasPeerPrefix(v.SourceName) }

func newIntention(r *pageRequest) (any, error) {
	i := &wire.Intention{SourceName: r.Typed("source", r.Param("source")), DestinationName: r.Typed("destination", r.Param("destination"))}
	i.Action = api.IntentionAction(r.Param("action"))
	return r.intentionForm(intentionView{Intention: i, New: true, Services: r.serviceNames()}), nil
}

func intention(r *pageRequest) (any, error) {
	i, err := r.intention()
	if err != nil {
		return nil, err
	}
	return r.intentionForm(intentionView{Intention: i, Version: intentionFields(i).version()}), nil
}

// intention reads the intention that the URL names.
func (r *pageRequest) intention() (*wire.Intention, error) {
	i := new(wire.Intention)
	return i, r.read(i, "/v1/connect/intentions/exact", "", "source", r.Part("source"), "destination", r.Part("destination"))
}

// intentionForm adds the action and the L7 permissions to a view: those that were submitted, or else the stored ones.
func (r *pageRequest) intentionForm(v intentionView) intentionView {
	v.Choice, v.Permissions = string(v.Action), permissionForms(v.Intention.Permissions)
	if len(v.Permissions) > 0 {
		v.Choice = perRequest
	}
	if form := r.http.PostForm; form.Has("action") {
		v.Choice = form.Get("action")
		v.Permissions, v.Focus = editPermissions(typedPermissions(form), form.Get("edit"))
	}
	if len(v.Intention.Permissions) > 0 {
		check := r.conditionCheck(v.Intention.Permissions)
		for i := range v.Permissions {
			check.review(&v.Permissions[i]) // mistakes in new conditions are reported on saving
		}
	}
	if len(v.Permissions) == 0 {
		v.Permissions = []permissionForm{{Action: "allow"}}
	}
	v.Protocol = r.neededProtocol(strings.TrimSpace(v.DestinationName))
	if m := new(meshMap); r.glance(&m.MeshMap, "/v1/internal/ui/mesh", "service", wire.ConsulServiceName) == nil { // the smallest map
		v.Default = m.DefaultAction()
	}
	return v
}

func intentionFields(i *wire.Intention) formFields {
	action := string(i.Action)
	permissions := textField(mergedPermissions, "Permissions", permissionsText(permissionForms(i.Permissions)...))
	permissions.shown = ""
	for n, p := range i.Permissions {
		action, permissions.shown = perRequest, permissions.shown+fmt.Sprintf("%d. %s\n", n+1, permissionWords(p))
	}
	permissions.typed = func(form url.Values) string {
		if form.Get("action") != perRequest {
			return permissionsText()
		}
		return permissionsText(typedPermissions(form)...)
	}
	return formFields{lineField("action", "Action", action), permissions, lineField("description", "Description", i.Description)}
}

func intentionEdit(source, destination string) objectEdit[wire.Intention] {
	return objectEdit[wire.Intention]{what: "intention", path: "/v1/connect/intentions/exact", params: []string{"source", source, "destination", destination}, fields: intentionFields}
}

// createIntention creates the intention of the form, unless there is one for these services.
func createIntention(r *pageRequest) (string, error) {
	source, destination := strings.TrimSpace(r.http.PostForm.Get("source")), strings.TrimSpace(r.http.PostForm.Get("destination"))
	_, badSource := wire.ParseIntentionSource(source)
	_, badDestination := wire.ParseServiceName(destination)
	if err := cmp.Or(badSource, badDestination); !r.http.PostForm.Has("edit") && (err != nil || source == "" || destination == "") {
		return "", &Problem{
			Status: http.StatusBadRequest, Title: "Invalid source or destination", Text: "Nothing was saved.",
			Remedy: "Enter a service name or * for each. The source can also be a cluster peer's service: peer:PEER/SERVICE.",
		}
	}
	return r.putIntention(source, destination, func(i *wire.Intention) error {
		return &Problem{
			Status: http.StatusConflict, Title: "An intention already exists for these services", Text: "Nothing was saved.",
			Remedy: "This is the intention for " + source + " to " + destination + ":", Code: intentionWords(i),
			Next: &menuEntry{Name: "Change it", Link: r.Link("intentions", source, destination)},
		}
	})
}

// changeIntention saves the action or the permissions, and the description of an intention.
func changeIntention(r *pageRequest) (string, error) {
	return r.putIntention(r.Part("source"), r.Part("destination"), nil)
}

// intentionBody holds the fields that the form writes.
type intentionBody struct {
	SourceName, DestinationName string
	SourceType                  api.IntentionSourceType
	Action                      string `json:",omitempty"`
	Description                 string
	Meta                        map[string]string          `json:",omitempty"`
	Permissions                 []*api.IntentionPermission `json:",omitempty"`
}

// putIntention saves an intention with the fields of the form. All others stay as they were. For taken, see objectEdit.
func (r *pageRequest) putIntention(source, destination string, taken func(*wire.Intention) error) (_ string, err error) {
	const failed = "The intention was not saved"
	form, e := r.http.PostForm, intentionEdit(source, destination)
	if form.Has("edit") { // the view applies the button
		return "", nil
	}
	e.taken, e.write = taken, func(was *wire.Intention, edits url.Values, cas ...string) (err error) {
		body := intentionBody{SourceName: source, DestinationName: destination, SourceType: was.SourceType, Description: was.Description}
		applyEdit(edits, "description", &body.Description)
		if form.Get("action") != perRequest {
			body.Action = form.Get("action")
		} else if body.Permissions, err = r.preparePermissions(source, destination, was); err != nil {
			return err
		}
		if was.ID != "" && body.Permissions == nil && !wire.HasPeerPrefix(source) {
			body.Meta = was.Meta
			return r.write(http.MethodPut, nil, body, "/v1/connect/intentions/", was.ID, cas...)
		}
		return r.write(http.MethodPut, nil, body, e.path, "", append(cas, e.params...)...)
	}
	var first []*entryChange
	if form.Get("action") == perRequest {
		first, err = r.protocolChanges(destination)
	}
	if len(first) > 0 && err == nil {
		err = e.validate(r)
	}
	if err != nil {
		return "", refused(err, failed)
	}
	if err := r.applyChanges(first, "The protocol was not changed, and the intention was not saved"); err != nil {
		return "", err
	}
	if err := e.save(r); err != nil {
		return "", partlyApplied(refused(err, failed), first)
	}
	r.done("Saved the intention for " + source + " to " + destination)
	return r.Link("intentions", source, destination), nil
}

// preparePermissions returns the form's L7 permissions.
func (r *pageRequest) preparePermissions(source, destination string, was *wire.Intention) ([]*api.IntentionPermission, error) {
	if was.ID != "" && len(was.Meta) > 0 {
		return nil, &Problem{
			Status: http.StatusConflict, Title: "This intention has legacy metadata", Text: "An L7 intention cannot keep it. Nothing was saved.",
			Remedy: "Move LegacyMeta to the config entry's Meta first.", Next: &menuEntry{Name: "Edit the entry", Link: r.Link("config", wire.IntentionKind, destination, "edit")},
		}
	}
	return checkedPermissions(r.http.PostForm, source, destination, was.Permissions, r.conditionCheck(was.Permissions))
}

func removeIntention(r *pageRequest) (any, error) {
	i, err := r.intention()
	if err != nil {
		return nil, err
	}
	return removal{
		What: "the intention", Name: i.Source().String() + " to " + i.DestinationName, Back: r.Link("intentions", i.Source().String(), i.DestinationName),
		Effect: "It says: " + intentionText(i) + ". Without it, the next matching intention or the default policy applies.", Version: intentionFields(i).version(),
	}, nil
}

func deleteIntention(r *pageRequest) (string, error) {
	return intentionEdit(r.Part("source"), r.Part("destination")).remove(r, r.Link("intentions"))
}
