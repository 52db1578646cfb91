package ui

import (
	"encoding/json"
	"net/http"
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
	return r.intentionForm(intentionView{Intention: i, Version: intentionVersion(i)}), nil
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
	if m := new(meshMap); r.glance(&m.MeshMap, "/v1/internal/ui/mesh") == nil {
		v.Default = m.DefaultAction()
	}
	return v
}

// intentionVersion identifies what a user can change. The index is that of all intentions for the destination.
func intentionVersion(i *wire.Intention) string {
	text := intentionText(i) + ": " + i.Description
	if len(i.Permissions) > 0 {
		permissions, _ := json.Marshal(i.Permissions) // they have only strings and booleans
		text += " " + string(permissions)
	}
	return text
}

// createIntention creates the intention of the form, unless there is one for these services.
func createIntention(r *pageRequest) (string, error) {
	form := r.http.PostForm
	if form.Has("edit") { // the view applies the button
		return "", nil
	}
	source, destination := strings.TrimSpace(form.Get("source")), strings.TrimSpace(form.Get("destination"))
	i := new(wire.Intention)
	switch err := r.current(i, "/v1/connect/intentions/exact", "", "source", source, "destination", destination); {
	case err == nil:
		return "", &Problem{
			Status: http.StatusConflict, Title: "An intention already exists for these services", Text: "Nothing was saved.",
			Remedy: "This is the intention for " + source + " to " + destination + ":", Code: intentionWords(i),
			Next: &menuEntry{Name: "Change it", Link: r.Link("intentions", source, destination)},
		}
	case !notFound(err):
		return "", refused(err, "The intention was not saved")
	}
	return r.putIntention(source, destination, &wire.Intention{})
}

// changeIntention saves the action or the permissions, and the description of an intention.
func changeIntention(r *pageRequest) (string, error) {
	if r.http.PostForm.Has("edit") { // the view applies the button
		return "", nil
	}
	source, destination := r.Part("source"), r.Part("destination")
	was := new(wire.Intention)
	err := r.current(was, "/v1/connect/intentions/exact", "", "source", source, "destination", destination)
	if err == nil {
		err = r.unchanged(intentionVersion(was), "intention", intentionWords(was))
	}
	if err != nil {
		return "", err
	}
	return r.putIntention(source, destination, was)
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

// putIntention saves an intention with the fields of the form. All others stay as they were.
func (r *pageRequest) putIntention(source, destination string, was *wire.Intention) (_ string, err error) {
	const failed = "The intention was not saved"
	form := r.http.PostForm
	body := intentionBody{SourceName: source, DestinationName: destination, SourceType: was.SourceType, Description: strings.TrimSpace(form.Get("description"))}
	var first []*entryChange
	if form.Get("action") != perRequest {
		body.Action = form.Get("action")
	} else if body.Permissions, first, err = r.preparePermissions(source, destination, was); err != nil {
		return "", err
	}
	if err := r.applyChanges(first, "The protocol was not changed, and the intention was not saved"); err != nil {
		return "", err
	}
	if was.ID != "" && body.Permissions == nil && !wire.HasPeerPrefix(source) {
		body.Meta = was.Meta
		err = r.write(http.MethodPut, nil, body, "/v1/connect/intentions/", was.ID)
	} else {
		err = r.write(http.MethodPut, nil, body, "/v1/connect/intentions/exact", "", "source", source, "destination", destination)
	}
	if err != nil {
		return "", partlyApplied(refused(err, failed), first)
	}
	r.done("Saved the intention for " + source + " to " + destination)
	return r.Link("intentions", source, destination), nil
}

// preparePermissions returns the form's L7 permissions, and the changes that must precede them.
func (r *pageRequest) preparePermissions(source, destination string, was *wire.Intention) ([]*api.IntentionPermission, []*entryChange, error) {
	if was.ID != "" && len(was.Meta) > 0 {
		return nil, nil, &Problem{
			Status: http.StatusConflict, Title: "This intention has legacy metadata", Text: "An L7 intention cannot keep it. Nothing was saved.",
			Remedy: "Move LegacyMeta to the config entry's Meta first.", Next: &menuEntry{Name: "Edit the entry", Link: r.Link("config", wire.IntentionKind, destination, "edit")},
		}
	}
	permissions, err := checkedPermissions(r.http.PostForm, source, destination, r.conditionCheck(was.Permissions))
	if err != nil {
		return nil, nil, err
	}
	first, err := r.protocolChanges(destination)
	return permissions, first, err
}

func removeIntention(r *pageRequest) (any, error) {
	i, err := r.intention()
	if err != nil {
		return nil, err
	}
	return removal{
		What: "the intention", Name: i.Source().String() + " to " + i.DestinationName, Back: r.Link("intentions", i.Source().String(), i.DestinationName),
		Effect: "It says: " + intentionText(i) + ". Without it, the next matching intention or the default policy applies.",
	}, nil
}

func deleteIntention(r *pageRequest) (string, error) {
	err := r.write(http.MethodDelete, nil, nil, "/v1/connect/intentions/exact", "", "source", r.Part("source"), "destination", r.Part("destination"))
	if err != nil {
		return "", refused(err, "The intention was not deleted")
	}
	r.done("Deleted the intention")
	return r.Link("intentions"), nil
}
