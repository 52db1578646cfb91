package local

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/messages/wire"
)

// copiesDir holds a second copy of each service, check and update. Without it, a damaged file would not even reveal which service has
// lost a check. Copies are not synced, are refreshed at each start, and are used only if the original exists and is damaged.
const copiesDir = "copies"

// HasRun reports whether an agent has had services or checks with this data directory.
func HasRun(dataDir string) bool {
	return dataDir != "" && (exists(filepath.Join(dataDir, copiesDir)) || exists(filepath.Join(dataDir, "services")))
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func (p *persister) copyPath(k kind, original string) string {
	return filepath.Join(p.dir, copiesDir, string(k)+"-"+filepath.Base(original))
}

// updateCopies writes or removes the copies of records. A failure costs only the redundancy.
func (p *persister) updateCopies(records []record) {
	for _, r := range records {
		if p.dir == "" || r.kind == kindResult || r.kind == kindClaim {
			continue
		}
		path := p.copyPath(r.kind, p.path(r.recordKey))
		if r.deleted() || durable.MkdirAll(filepath.Dir(path), 0o700) != nil || r.fromConfig || writeCopy(path, r) != nil {
			_ = platform.Remove(path)
		}
	}
}

func writeCopy(path string, r record) error {
	text, err := encode(r)
	if old, _ := readFile(path); err != nil || bytes.Equal(old, text) {
		return err
	}
	return os.WriteFile(path, text, 0o600)
}

// refreshCopies makes the copies match the loaded records. Consul or an earlier release may have changed the originals.
func (p *persister) refreshCopies(records []record) {
	if p.dir == "" {
		return
	}
	stored := slices.DeleteFunc(slices.Clone(records), func(r record) bool { return r.fromConfig })
	if len(stored) < len(records) {
		_ = durable.MkdirAll(filepath.Join(p.dir, copiesDir), 0o700) // for HasRun
	}
	p.updateCopies(stored)
	used := map[string]bool{}
	for _, r := range stored {
		used[p.copyPath(r.kind, p.path(r.recordKey))] = true
	}
	entries, _ := os.ReadDir(filepath.Join(p.dir, copiesDir))
	for _, e := range entries {
		if path := filepath.Join(p.dir, copiesDir, e.Name()); !used[path] {
			_ = platform.Remove(path)
		}
	}
}

// repair replaces a damaged file with its copy and returns the record, or else sets the file aside. problem says what has happened.
func (p *persister) repair(k kind, path string, damage error) (restored []record, problem error) {
	text, _ := readFile(p.copyPath(k, path))
	r, err := decode(k, text)
	if err != nil || p.path(r.recordKey) != path {
		p.lost = append(p.lost, path)
		return nil, setAside(path, damage)
	}
	problem = fmt.Errorf("%s was damaged (%w); restored %s from its copy", path, damage, r.recordKey)
	return []record{r}, errors.Join(problem, p.writeFiles([]record{r}))
}

// maxGuessedChecks limits the search for a lost check among the default IDs "service:ID:N".
const maxGuessedChecks = 32

// substitutes returns records that keep instances from becoming healthier through the files that could not be repaired. A file's name
// is the hash of an ID, so only predictable IDs are recognized. A lost TTL result counts as expired. Other losses start maintenance.
func (p *persister) substitutes(known []record) (all []record) {
	if len(p.lost) == 0 {
		return nil
	}
	lost := func(key recordKey) bool { return slices.Contains(p.lost, p.path(key)) }
	for _, r := range append(slices.Clone(known), record{recordKey: recordKey{kindService, ""}}) { // "" is the node
		if key := (recordKey{kindResult, r.id}); r.kind == kindCheck && lost(key) {
			all = append(all, record{recordKey: key, result: &reportedResult{status: wire.HealthCritical, expires: time.Now()}})
		}
		if r.kind != kindService {
			continue
		}
		keys := []recordKey{{kindCheck, wire.MaintenanceID(r.id)}, {kindUpdate, r.id}, {kindCheck, "service:" + r.id}}
		for n := range maxGuessedChecks {
			keys = append(keys, recordKey{kindCheck, "service:" + r.id + ":" + strconv.Itoa(n+1)})
		}
		if i := slices.IndexFunc(keys, lost); i >= 0 {
			reason := fmt.Sprintf("The saved %s is damaged (%s). Restore it, and then disable maintenance mode.", keys[i], p.path(keys[i])+asideExt)
			all = append(all, record{recordKey: keys[0], check: wire.MaintenanceCheck(r.id, reason), token: r.token})
		}
	}
	return all
}

// recordLosses publishes the files that were set aside at this start, and have been neither replaced nor deleted.
func (p *persister) recordLosses(saved []record) {
	var files []string
	p.lost = slices.DeleteFunc(p.lost, func(path string) bool {
		dir := filepath.Dir(path)
		return dir == p.folder(kindResult) || dir == p.folder(kindClaim) || !exists(path+asideExt) ||
			slices.ContainsFunc(saved, func(r record) bool { return p.path(r.recordKey) == path })
	})
	for _, path := range p.lost {
		files = append(files, path+asideExt)
	}
	p.damaged.Publish(&files)
}

// park separates the records of services whose definitions cannot be read; see state_parked.go.
func (p *persister) park(persisted []record) (rest, parked []record) {
	return splitParked(persisted, p.config, func(serviceID string) parking {
		switch {
		case exists(p.path(recordKey{kindService, serviceID}) + asideExt):
			return serviceDamaged
		case p.skipsFiles:
			return fileSkipped
		default:
			return notParked
		}
	})
}
