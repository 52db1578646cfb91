package ui

import "net/http"

// putEntry writes a config entry, unless it has changed since the page's datacenter returned it with an index.
func (r *pageRequest) putEntry(kind, name, index string, body any) (saved bool, err error) {
	return r.checkAndSet(kind, name, index, func(index string, done *bool) error {
		return r.write(http.MethodPut, done, body, "/v1/config", "", "cas", index)
	})
}

// deleteEntry deletes a config entry on the same condition as putEntry.
func (r *pageRequest) deleteEntry(kind, name, index string) (deleted bool, err error) {
	return r.checkAndSet(kind, name, index, func(index string, done *bool) error {
		return r.write(http.MethodDelete, done, nil, "/v1/config/", kind+"/"+name, "cas", index)
	})
}

// checkAndSet runs a conditional write of a config entry. A secondary datacenter forwards the write to the primary, where the entry has
// a different index. So a rejected write is retried with that index, if both datacenters still have the content that the user saw.
func (r *pageRequest) checkAndSet(kind, name, index string, write func(index string, done *bool) error) (done bool, err error) {
	primary := r.primaryDatacenter()
	if err := write(index, &done); done || err != nil || primary == r.Datacenter() {
		return done, err
	}
	replica, replicaIndex, err := r.entryIn(r.Datacenter(), kind, name)
	if err != nil || version(replicaIndex) != index {
		return false, err
	}
	original, primaryIndex, err := r.entryIn(primary, kind, name)
	if err != nil || original != replica {
		return false, err
	}
	err = write(version(primaryIndex), &done)
	return done, err
}

func (r *pageRequest) primaryDatacenter() string {
	if r.ui.cfg.PrimaryDatacenter == nil {
		return r.Datacenter()
	}
	return r.ui.cfg.PrimaryDatacenter()
}

// entryIn returns a datacenter's current config entry as entryText does, or zero values if there is none.
func (r *pageRequest) entryIn(datacenter, kind, name string) (text string, index uint64, err error) {
	var body []byte
	switch err := r.current(&body, "/v1/config/", kind+"/"+name, "dc", datacenter); {
	case notFound(err):
		return "", 0, nil
	case err != nil:
		return "", 0, err
	}
	return entryText(body)
}
