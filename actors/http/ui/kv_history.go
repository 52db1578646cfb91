package ui

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/actor-consul/consul/messages/wire"
)

const historyPath = "/v1/kv-history"

// errValuesNotKept matches endpoint.ErrValuesNotKept.
var errValuesNotKept = wire.NewError("previous values are not kept")

// versions returns the versions of a key without their values, the newest first. It returns none if the servers keep none.
func (r *pageRequest) versions(name string) (all []wire.KeyVersion) {
	if r.read(&all, historyPath, "", "key", name) != nil {
		return nil
	}
	return all
}

// lastWrite returns the latest version, or nil if the server has no record of its write.
func lastWrite(versions []wire.KeyVersion) *wire.KeyVersion {
	if len(versions) == 0 || versions[0].Time.IsZero() {
		return nil
	}
	return &versions[0]
}

// historyView holds a key's versions, and the diff of the selected version.
type historyView struct {
	Name     string
	Versions []wire.KeyVersion // the newest first
	Values   bool              // the user may see earlier values
	Unlisted string            // the prefix that the servers would have to list to keep earlier values; empty: they do, or it is not known
	Index    uint64            // ModifyIndex of the key now; 0: it is deleted
	Entry    *wire.DirEntry    // the key now; nil: it is deleted, or was not read

	Chosen  *wire.KeyVersion
	Before  *wire.KeyVersion // the version that it has replaced; nil: there was none, or it is not known
	Changed []diffRow        // from Before to Chosen
	Restore *wire.KeyVersion // Chosen, or Before if Chosen is the present one; nil: there is nothing to restore
	Undoes  []diffRow        // from the present version to Chosen
}

func keyHistory(r *pageRequest) (any, error) {
	_, name := kvTarget(r.http)
	view := historyView{Name: name, Values: true}
	err := r.read(&view.Versions, historyPath, "", "key", name, "values", "")
	if errors.Is(err, errValuesNotKept) {
		folder, _ := splitKey(name)
		view.Unlisted = cmp.Or(folder, name)
	}
	if lacking(err) != nil || view.Unlisted != "" {
		view.Values, err = false, r.read(&view.Versions, historyPath, "", "key", name)
	}
	switch {
	case err != nil:
		return nil, withoutHistory(err)
	case len(view.Versions) == 0:
		return nil, r.noKey(name)
	}
	all := view.Versions
	at := max(slices.IndexFunc(all, func(v wire.KeyVersion) bool { return version(v.Index) == r.Param("version") }), 0)
	if view.Chosen = &all[at]; !view.Values {
		return view, nil
	}
	if at+1 < len(all) && !view.Chosen.Created {
		view.Before = &all[at+1]
		view.Changed = contentAt(view.Before).changesTo(contentAt(view.Chosen))
	} else if view.Chosen.Created {
		view.Changed = content{}.changesTo(contentAt(view.Chosen))
	}
	if view.Restore = view.Before; at > 0 {
		view.Restore, view.Undoes = view.Chosen, contentAt(&all[0]).changesTo(contentAt(view.Chosen))
	}
	if view.Restore != nil && view.Restore.Deleted {
		view.Restore = nil
	}
	e, err := r.entry(name) // locking changes the index without creating a version
	if e != nil {
		view.Index, view.Entry = e.ModifyIndex, e
	}
	if (e == nil) != all[0].Deleted || e != nil && !contentOf(e).equal(contentAt(&all[0])) {
		view.Index = all[0].Index // it has changed between the two reads
	}
	return view, err
}

func contentAt(v *wire.KeyVersion) content { return content{v.Value, v.Flags} }

// withoutHistory explains the error of servers that keep no history.
func withoutHistory(err error) error {
	if wire.IsUnknownMethod(err) {
		return &Problem{Status: http.StatusNotImplemented, Title: "The servers keep no history", Text: "They run HashiCorp Consul."}
	}
	return err
}

// restoreKey saves an earlier version as a new one, unless the key has changed since the user loaded the page.
func restoreKey(r *pageRequest) (string, error) {
	_, name := kvTarget(r.http)
	var all []wire.KeyVersion
	if err := r.read(&all, historyPath, "", "key", name, "values", "", "stale", ""); err != nil { // stale, to read from the same server as the page
		return "", withoutHistory(err)
	}
	at := slices.IndexFunc(all, func(v wire.KeyVersion) bool { return version(v.Index) == r.http.PostFormValue("version") && !v.Deleted })
	if at < 0 {
		return "", &Problem{Status: http.StatusConflict, Title: "This version is no longer kept", Text: "Newer changes have replaced it. Nothing was changed."}
	}
	e, err := r.entry(name)
	if err == nil {
		_, err = r.transact([]keyOp{setOp(name, contentAt(&all[at]), r.typedIndex(), e)})
	}
	var old *outdated
	if errors.As(err, &old) {
		return "", changedMeanwhile(name)
	} else if err != nil {
		return "", err
	}
	r.done(fmt.Sprintf("Restored %s as it was at index %d", visibleName(name), all[at].Index))
	return r.Key(name, kvRead), nil
}

// changesView holds the latest change to each key under a prefix, including deleted keys.
type changesView struct {
	Name string
	List []wire.KeyVersion
}

func folderChanges(r *pageRequest) (any, error) {
	_, name := kvTarget(r.http)
	view := changesView{Name: name}
	return view, withoutHistory(r.read(&view.List, historyPath, "", "key", name, "recurse", ""))
}

// Version returns the URL of a key version.
func (r *pageRequest) Version(v wire.KeyVersion) string {
	return r.Key(v.Key, kvHistory) + "&version=" + version(v.Index)
}
