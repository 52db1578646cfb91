package local

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// maxFileSize limits the size of a persisted file, for writing and for reading.
const maxFileSize = 1 << 20

const savingState = "saving registrations or results of TTL checks"

// persister keeps registrations for the next instance of the actor and for the next
// start of the agent. All of them are in memory. Those that were made over HTTP are
// also files, if the agent has a data directory. Its methods block, and run in the queue savingState.
//
// The files are DIR/services/HASH, DIR/checks/HASH and, for results of TTL checks,
// DIR/checks/state/HASH. They have Consul's format: this agent reads the files of
// Consul, and Consul reads its files. Consul and earlier releases ignore DIR/updates,
// DIR/claims and DIR/copies.
type persister struct {
	dir    string   // empty: nothing is written to disk
	config []record // the definitions from configuration files

	skipsFiles bool                         // config lacks the services of an invalid file
	damaged    messages.Published[[]string] // see recordLosses

	records map[recordKey]record // nil until the files are read
	lost    []string             // the paths of damaged files without a usable copy
}

func newPersister(dir string, config []record) *persister {
	return &persister{dir: dir, config: config}
}

// The contents of the files. The names are Consul's.
type (
	serviceFile struct {
		Token                      string
		Service                    *wire.NodeService
		Source                     string
		LocallyRegisteredAsSidecar bool
	}
	checkFile struct {
		Check   *wire.HealthCheck
		ChkType *wire.CheckType
		Token   string
		Source  string

		Embedded bool `json:",omitempty"` // Consul does not write it
	}
	resultFile struct {
		CheckID string
		Status  string
		Output  string
		Expires int64     // in seconds since 1970, rounded up
		Until   time.Time // the same time, exactly; only this agent writes it

		Heartbeats heartbeats `json:",omitzero"`  // likewise
		ServiceID  *string    `json:",omitempty"` // likewise
	}
)

// sourceRemote is Consul's name for a registration over HTTP.
const sourceRemote = "remote"

// load returns all registrations, services first. The first call reads the files.
//
// A damaged file is repaired or renamed, and reported in problems, and the other files are still
// read. If a file cannot be read at all, load returns an error: the file may be valid,
// and starting without it would remove its service from the catalog.
func (p *persister) load() (all []record, problems []error, err error) {
	if p.records == nil {
		if problems, err = p.readFiles(); err != nil {
			return nil, problems, fmt.Errorf("cannot read the registrations in %s: %w; make them readable for the agent, or move them away to start without them", p.dir, err)
		}
	}
	return slices.SortedFunc(maps.Values(p.records), compareRecords), problems, nil
}

func (p *persister) readFiles() (problems []error, err error) {
	var persisted []record
	for _, k := range []kind{kindService, kindCheck, kindResult, kindUpdate, kindClaim} {
		records, damaged, err := p.readFolder(k)
		problems = append(problems, damaged...)
		if err != nil {
			return problems, err
		}
		persisted = append(persisted, records...)
	}
	substitutes := p.substitutes(slices.Concat(persisted, p.config))
	substitutes = append(substitutes, displacedByFiles(persisted, p.config)...)
	if err := p.writeFiles(substitutes); err != nil {
		problems = append(problems, err)
	}
	persisted, parked := p.park(append(persisted, substitutes...))
	merged := mergeRecords(persisted, p.config)
	merged.all = append(merged.all, parked...)
	for _, r := range merged.overridden {
		if err := platform.Remove(p.path(r.recordKey)); err != nil {
			problems = append(problems, fmt.Errorf("%s is now defined in a configuration file, but its old file cannot be removed: %w", r.recordKey, err))
		}
	}
	for _, r := range merged.dangling {
		if r.kind == kindResult {
			if err := platform.Remove(p.path(r.recordKey)); err != nil {
				problems = append(problems, err)
			}
			continue
		}
		problems = append(problems, setAside(p.path(r.recordKey),
			fmt.Errorf("%s belongs to service '%s', which is not registered", r.recordKey, r.check.ServiceID)))
	}
	if err := p.writeFiles(merged.rebased); err != nil {
		problems = append(problems, err)
	}
	p.refreshCopies(merged.all)
	p.recordLosses(nil)
	p.records = make(map[recordKey]record, len(merged.all))
	for _, r := range merged.all {
		p.records[r.recordKey] = r
	}
	return problems, nil
}

// save saves all records or, if it returns an error, none.
func (p *persister) save(records []record) error {
	if p.dir != "" {
		onDisk := p.withFiles(records)
		if err := p.writeFiles(onDisk); err != nil {
			p.dropOutdatedResults(records)
			return err
		}
		p.updateCopies(onDisk)
		p.recordLosses(records)
	}
	for _, r := range records {
		if r.deleted() {
			delete(p.records, r.recordKey)
			if r.kind == kindCheck { // a deleted check loses its result, too
				delete(p.records, recordKey{kindResult, r.id})
			}
		} else {
			p.records[r.recordKey] = r
		}
	}
	return nil
}

// withFiles omits the records from configuration files that replace another such record, because neither has a file.
func (p *persister) withFiles(records []record) (all []record) {
	listed := map[recordKey]bool{}
	for _, r := range records {
		if !r.fromConfig || !p.records[r.recordKey].fromConfig || listed[r.recordKey] {
			all, listed[r.recordKey] = append(all, r), true
		}
	}
	return all
}

// dropOutdatedResults deletes the saved results whose new status could not be saved, which also works on a full disk. A restart would
// otherwise make a failed check pass again.
func (p *persister) dropOutdatedResults(unsaved []record) {
	for _, r := range unsaved {
		if old := p.records[r.recordKey].result; old != nil && r.result != nil && old.status != r.result.status {
			_ = platform.Remove(p.path(r.recordKey)) // the caller reports the failed save
		}
	}
}

// writeFiles updates the files for the records. It first writes all new contents to
// temporary files. If the disk is full, this fails while the old files are still
// unchanged.
func (p *persister) writeFiles(records []record) error {
	var staged []tempFile
	defer func() {
		for _, f := range staged {
			os.Remove(f.tmp)
		}
	}()
	folders := map[string]bool{}
	for _, r := range records {
		path := p.path(r.recordKey)
		if r.kind != kindResult {
			folders[filepath.Dir(path)] = true
		}
		if r.deleted() || r.fromConfig || p.renewResult(path, r, len(records) == 1) {
			continue
		}
		tmp, err := writeTempFile(path, r)
		if err != nil {
			return fmt.Errorf("%s cannot be persisted: %w; nothing was changed", r.recordKey, err)
		}
		staged = append(staged, tempFile{tmp, path})
	}
	for ; len(staged) > 0; staged = staged[1:] {
		if err := platform.Rename(staged[0].tmp, staged[0].path); err != nil {
			return fmt.Errorf("cannot persist a registration: %w", err)
		}
	}
	for _, r := range records {
		if r.deleted() || r.fromConfig {
			if err := platform.Remove(p.path(r.recordKey)); err != nil {
				return fmt.Errorf("cannot remove the file for %s, so it stays registered: %w", r.recordKey, err)
			}
		}
		if r.deleted() && r.kind == kindCheck {
			if err := platform.Remove(p.path(recordKey{kindResult, r.id})); err != nil {
				return err
			}
		}
	}
	for folder := range folders {
		if err := durable.SyncDir(folder); err != nil {
			return fmt.Errorf("the registration may be lost if the machine fails now: %w", err)
		}
	}
	return nil
}

// sectorSize is the size up to which result files are padded with spaces. A disk writes one sector completely or not at all.
const sectorSize = 512

// renewResult overwrites a result file in place if its size stays the same, and reports whether it did. Replacing a file costs more than
// all the rest of a TTL update. A new status requires maySync, because an overwritten file reaches the disk later than a replaced one.
func (p *persister) renewResult(path string, r record, maySync bool) bool {
	old := p.records[r.recordKey].result
	if old == nil || r.result == nil || old.status != r.result.status && !maySync {
		return false
	}
	text, err := encode(r)
	if err != nil || len(text) != sectorSize {
		return false
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return false
	}
	written := 0
	if info, err := f.Stat(); err == nil && info.Size() == sectorSize {
		written, _ = f.Write(text) // after an error, the caller replaces the file
	}
	synced := old.status == r.result.status || f.Sync() == nil
	return f.Close() == nil && written == sectorSize && synced
}

// A tempFile is a complete file that still has to be renamed.
type tempFile struct{ tmp, path string }

// writeTempFile writes a record to a temporary file in the same folder as path.
func writeTempFile(path string, r record) (tmp string, err error) {
	text, err := encode(r)
	if err != nil {
		return "", err
	}
	if len(text) > maxFileSize {
		return "", fmt.Errorf("the registration is %d bytes long, the limit is %d", len(text), maxFileSize)
	}
	if err := durable.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", err
	}
	f, err := os.CreateTemp(filepath.Dir(path), "*.tmp")
	if err != nil {
		return "", err
	}
	_, err = f.Write(text)
	if r.kind != kindResult { // a lost result does no harm: the check is critical until the next report, which comes soon
		err = errors.Join(err, f.Sync())
	}
	if err := errors.Join(err, f.Close()); err != nil {
		os.Remove(f.Name())
		return "", err
	}
	return f.Name(), nil
}

func encode(r record) ([]byte, error) {
	switch {
	case r.result != nil:
		// Rounded up, so that the result does not expire too early in Consul.
		seconds := r.result.expires.Add(time.Second - 1).Unix()
		text, err := json.Marshal(resultFile{r.id, r.result.status, r.result.output, seconds, r.result.expires.Round(0), r.result.heartbeats, r.result.serviceID})
		return append(text, bytes.Repeat([]byte(" "), max(0, sectorSize-len(text)))...), err
	case r.claims != nil:
		return json.Marshal(r.claims)
	case r.update != nil:
		return json.Marshal(r.update)
	case r.service != nil:
		return json.Marshal(serviceFile{r.token, r.service, sourceRemote, r.service.LocallyRegisteredAsSidecar})
	default:
		return json.Marshal(checkFile{r.check, r.run, r.token, sourceRemote, r.embedded})
	}
}

// decode reads a record from a file. The status of a check in it is out of date, so the
// check is critical until its first result.
func decode(k kind, text []byte) (record, error) {
	if len(text) > maxFileSize {
		return record{}, fmt.Errorf("the file is larger than %d bytes", maxFileSize)
	}
	switch k {
	case kindResult:
		return decodeResult(text)
	case kindClaim:
		return decodeClaims(text)
	case kindUpdate:
		update := new(configUpdate)
		err := json.Unmarshal(text, update)
		if err == nil && update.ID == "" {
			err = errors.New("the update has no ID")
		}
		return record{recordKey: recordKey{k, update.ID}, update: update}, err
	case kindService:
		var file serviceFile
		if err := json.Unmarshal(text, &file); err != nil {
			return record{}, err
		}
		if file.Service == nil || file.Service.ID == "" {
			return record{}, errors.New("the registration has no ID")
		}
		file.Service.LocallyRegisteredAsSidecar = file.LocallyRegisteredAsSidecar
		return record{recordKey: recordKey{k, file.Service.ID}, service: file.Service, token: file.Token}, nil
	default:
		var file checkFile
		if err := json.Unmarshal(text, &file); err != nil {
			return record{}, err
		}
		if file.Check == nil || file.Check.CheckID == "" {
			return record{}, errors.New("the registration has no ID")
		}
		if !file.Check.MarksMaintenance() { // whose output says when it ends
			file.Check.Status, file.Check.Output = wire.HealthCritical, ""
		}
		id := file.Check.CheckID
		defaultID := file.ChkType != nil && file.ChkType.CheckID == "" && id != file.Check.Name && isGeneratedFor(id, file.Check.ServiceID)
		return record{recordKey: recordKey{k, id}, check: file.Check, run: file.ChkType, token: file.Token, embedded: file.Embedded || defaultID}, nil
	}
}

func decodeClaims(text []byte) (r record, err error) {
	if err := json.Unmarshal(text, &r.claims); err != nil {
		return r, err
	}
	if len(r.claims) == 0 {
		return r, errors.New("the file lists no claim")
	}
	r.recordKey = recordKey{kindClaim, r.claims[0].Key()}
	return r, nil
}

func decodeResult(text []byte) (record, error) {
	var file resultFile
	if err := json.Unmarshal(text, &file); err != nil {
		return record{}, err
	}
	switch {
	case file.CheckID == "":
		return record{}, errors.New("the registration has no ID")
	case !wire.ValidStatus(file.Status):
		return record{}, fmt.Errorf("invalid check status %q", file.Status)
	}
	expires := file.Until
	if expires.IsZero() { // written by Consul
		expires = time.Unix(file.Expires, 0)
	}
	return record{
		recordKey: recordKey{kindResult, file.CheckID},
		result:    &reportedResult{status: file.Status, output: file.Output, expires: expires, heartbeats: file.Heartbeats, serviceID: file.ServiceID},
	}, nil
}

// path returns the file of a record. It is named after the hash of the ID, since an ID
// may have any characters.
func (p *persister) path(key recordKey) string {
	sum := sha256.Sum256([]byte(key.id))
	return filepath.Join(p.folder(key.kind), hex.EncodeToString(sum[:]))
}

func (p *persister) folder(k kind) string {
	if k == kindResult {
		return filepath.Join(p.dir, "checks", "state")
	}
	return filepath.Join(p.dir, string(k)+"s")
}

// The extensions of files that are not registrations.
const (
	tmpExt   = ".tmp"   // of a write that did not finish
	asideExt = ".aside" // of a file that could not be used
)

// readFolder reads the records of one kind.
func (p *persister) readFolder(k kind) (all []record, problems []error, err error) {
	if p.dir == "" {
		return nil, nil, nil
	}
	entries, err := os.ReadDir(p.folder(k))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	for _, e := range entries {
		path := filepath.Join(p.folder(k), e.Name())
		switch filepath.Ext(path) {
		case tmpExt:
			if err := platform.Remove(path); err != nil {
				problems = append(problems, err)
			}
			continue
		case asideExt:
			continue
		}
		text, err := readFile(path)
		if err != nil {
			return nil, problems, err
		}
		if text == nil {
			continue
		}
		r, err := decode(k, text)
		if err != nil {
			restored, problem := p.repair(k, path, err)
			all, problems = append(all, restored...), append(problems, problem)
			continue
		}
		if err := p.fixName(path, r); err != nil {
			problems = append(problems, setAside(path, err))
			continue
		}
		if k == kindService {
			if info, err := e.Info(); err == nil {
				r.written = info.ModTime()
			}
		}
		all = append(all, r)
	}
	return all, problems, nil
}

// readFile returns the content of a file, up to one byte more than maxFileSize. It
// returns nil for anything but a regular file: Consul has folders there.
func readFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) { // a broken symbolic link
		return nil, nil
	}
	if err != nil || !info.Mode().IsRegular() {
		return nil, err
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, maxFileSize+1))
}

// fixName renames a file whose name is from an older version of Consul.
func (p *persister) fixName(path string, r record) error {
	want := p.path(r.recordKey)
	if path == want {
		return nil
	}
	if _, err := os.Lstat(want); err == nil {
		return fmt.Errorf("%s has its own file", r.recordKey)
	}
	return durable.Rename(path, want)
}

// setAside renames a file that cannot be used, and returns an error that says so.
func setAside(path string, why error) error {
	aside := path + asideExt
	if err := durable.Rename(path, aside); err != nil {
		return fmt.Errorf("%s cannot be used (%w) and cannot be renamed: %w", path, why, err)
	}
	return fmt.Errorf("%s cannot be used (%w) and was renamed to %s; register its contents again", path, why, filepath.Base(aside))
}
