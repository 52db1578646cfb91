package ui

import (
	"net/http"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/rotation"
	"github.com/actor-consul/consul/messages/wire"
)

// rotationView asks for confirmation before the mesh CA's root is rotated.
type rotationView struct {
	Root     *wire.CARoot // the active one; nil: there is none
	Obstacle string       // why the root cannot be rotated here and now; empty: it can
}

func rotationPage(r *pageRequest) (any, error) {
	var roots wire.IndexedCARoots
	var config wire.CAConfiguration
	if err := r.read(&config, "/v1/connect/ca/configuration", ""); err != nil {
		return nil, err
	}
	if err := r.read(&roots, "/v1/connect/ca/roots", ""); err != nil {
		return nil, err
	}
	view := new(rotationView)
	for _, root := range roots.Roots {
		if root.Active {
			view.Root = root
		}
	}
	if err := rotation.Check(&config, roots.Roots, time.Now()); err != nil {
		view.Obstacle = rotationReason(err)
		r.refresh(meshRefresh)
	}
	return view, nil
}

// rotationReason returns the explanation in an error about a rotation, as a sentence.
func rotationReason(err error) string {
	_, reason, _ := strings.Cut(wire.TextFrom(err, rotation.ErrRejected), ": ")
	if reason == "" {
		return ""
	}
	return strings.ToUpper(reason[:1]) + reason[1:] + "."
}

// rotateRoot rotates the root that the user has seen.
func rotateRoot(r *pageRequest) (string, error) {
	const failed = "The root was not rotated"
	var roots wire.IndexedCARoots
	if err := r.current(new([]byte), "/v1/connect/ca/configuration", ""); err != nil { // a missing permission is the more useful error
		return "", err
	}
	if err := r.current(&roots, "/v1/connect/ca/roots", ""); err != nil {
		return "", err
	}
	if r.http.PostForm.Get("index") != roots.ActiveRootID {
		return "", &Problem{Status: http.StatusConflict, Title: "The root has already changed", Text: "It was rotated after you opened this page. Nothing was changed."}
	}
	switch err := r.write(http.MethodPut, nil, nil, "/v1/connect/ca/rotate", ""); {
	case err == nil:
	case rotationReason(err) != "":
		return "", &Problem{Status: http.StatusConflict, Title: failed, Text: rotationReason(err)}
	case wire.IsUnknownMethod(err):
		return "", &Problem{
			Status: http.StatusNotImplemented, Title: failed, Text: "The leader runs HashiCorp Consul.",
			Remedy: "Upgrade the servers, or set a new PrivateKey with:", Code: "consul connect ca set-config",
		}
	default:
		return "", refused(err, failed)
	}
	r.done("Rotated the root certificate. Agents now renew their services' certificates.")
	return r.Link("mesh", "certificates"), nil
}
