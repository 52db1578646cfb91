package ui

import (
	"cmp"
	"encoding/json"
	"errors"
	"math"
	"net/http"
	"net/url"

	"github.com/actor-consul/consul/messages/wire"
)

// objectEdit is a form's conditional write of an ACL object or an intention.
type objectEdit[T any] struct {
	what       string // "policy"
	path, name string // where the API has the object. Without a name or params, the object is new.
	params     []string
	fields     func(*T) formFields
	confirms   bool           // the form has only the object's version, not its fields
	taken      func(*T) error // for a new object whose name the user chooses: the error if it exists

	// write applies the edits to the stored object, and sends it with the parameters cas. It may be called again.
	write func(stored *T, edits url.Values, cas ...string) error
}

// editTries limits how often a write is repeated because the index, but none of the form's fields, has changed.
const editTries = 8

// save writes the object, unless one of its fields has changed since the form was opened.
func (e objectEdit[T]) save(r *pageRequest) error { return e.send(r, false) }

// validate is save without an effect: the leader validates a write before it compares the index, and no object has this one.
func (e objectEdit[T]) validate(r *pageRequest) error { return e.send(r, true) }

// send falls back on an unconditional write if the servers lack check-and-set. The fields are still compared just before it.
func (e objectEdit[T]) send(r *pageRequest, dryRun bool) error {
	datacenter, conditional := r.Datacenter(), true
	for range editTries {
		stored, index, err := e.read(r, datacenter)
		if err != nil {
			return err
		}
		if dryRun {
			index = math.MaxUint64
		}
		cas := []string{"dc", datacenter}
		if conditional {
			cas = append(cas, "cas", version(index))
		}
		err = e.write(stored, e.fields(stored).edits(r.http.PostForm), cas...)
		response, _ := errors.AsType[*apiError](err)
		unsupported := response != nil && response.status == http.StatusNotImplemented
		switch conflict := errors.Is(err, wire.ErrCASConflict); {
		case dryRun && (conflict || unsupported):
			return nil
		case conditional && unsupported:
			conditional = false
		case errors.Is(err, wire.ErrCASSecondary) && datacenter != r.primaryDatacenter():
			datacenter = r.primaryDatacenter()
		case !conflict:
			return err
		}
	}
	return &Problem{Status: http.StatusConflict, Title: "Edit conflict", Text: "Other clients keep changing the " + e.what + ". Nothing was changed.", Remedy: "Submit the form again."}
}

// read returns the stored object and its index, or a problem if it is not the one that the user saw.
func (e objectEdit[T]) read(r *pageRequest, datacenter string) (*T, uint64, error) {
	stored := new(T)
	if e.name == "" && e.params == nil {
		return stored, 0, nil
	}
	var body []byte
	var at wire.RaftIndex
	err := r.current(&body, e.path, e.name, append([]string{"dc", datacenter}, e.params...)...)
	if e.taken != nil && notFound(err) {
		return stored, 0, nil
	}
	if err := cmp.Or(err, json.Unmarshal(body, stored), json.Unmarshal(body, &at)); err != nil {
		return nil, 0, err
	}
	if e.taken != nil {
		return nil, 0, e.taken(stored)
	}
	if fields := e.fields(stored); fields.version() != r.http.PostForm.Get("index") {
		return nil, 0, fields.conflict(e.what, r.http.PostForm, !e.confirms)
	}
	return stored, at.ModifyIndex, nil
}

// put sends an ACL object to the API, and decodes the response into saved.
func (e objectEdit[T]) put(r *pageRequest, saved, object *T, cas []string) error {
	if e.name == "" {
		return r.write(http.MethodPut, saved, object, e.path[:len(e.path)-1], "", cas...)
	}
	return r.write(http.MethodPut, saved, object, e.path, e.name, cas...)
}

// remove deletes the object, unless it has changed since the user saw it.
func (e objectEdit[T]) remove(r *pageRequest, next string) (string, error) {
	e.confirms, e.write = true, func(_ *T, _ url.Values, cas ...string) error {
		return r.write(http.MethodDelete, nil, nil, e.path, e.name, append(cas, e.params...)...)
	}
	if err := e.save(r); err != nil {
		return "", refused(err, "The "+e.what+" was not deleted")
	}
	r.done("Deleted the " + e.what)
	return next, nil
}
