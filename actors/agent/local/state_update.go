package local

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// maxTagBytes limits the total size of a service's tags after an update. Without it, repeated updates could build a service that
// is too large for the catalog.
const maxTagBytes = 64 << 10

// labels are the parts of a service that UpdateService changes.
type labels struct {
	Tags []string
	Meta map[string]string
}

func labelsOf(def *wire.NodeService) labels { return labels{def.Tags, def.Meta} }

func (l labels) equal(other labels) bool {
	return slices.Equal(l.Tags, other.Tags) && maps.Equal(l.Meta, other.Meta)
}

// on returns a copy of a service with these labels.
func (l labels) on(def *wire.NodeService) *wire.NodeService {
	next := *def
	next.Tags, next.Meta = l.Tags, l.Meta
	return &next
}

// ownLabels returns the service's labels without any tags that were overridden in the catalog.
func (s *service) ownLabels() labels { return labels{s.ownTags, s.def.Meta} }

// configUpdate records the updated labels of a service from a configuration file, whose definition is not persisted. It is immutable,
// and its JSON is a file in DIR/updates.
type configUpdate struct {
	ID, Service string
	Defined     labels // in the configuration file
	Current     labels
}

// rebase returns a definition with the update applied, and the record that replaces or deletes the update if the definition has
// changed. Tags or metadata that were edited in the file are newer than the update, and take precedence.
func (u *configUpdate) rebase(def *wire.NodeService, fromConfig bool) (*wire.NodeService, []record) {
	key := recordKey{kindUpdate, u.ID}
	if !fromConfig || u.Service != def.Service {
		return def, []record{{recordKey: key}}
	}
	if u.Defined.equal(labelsOf(def)) {
		return u.Current.on(def), nil
	}
	next := *u
	next.Defined = labelsOf(def)
	if !slices.Equal(u.Defined.Tags, def.Tags) {
		next.Current.Tags = def.Tags
	}
	if !maps.Equal(u.Defined.Meta, def.Meta) {
		next.Current.Meta = def.Meta
	}
	return next.Current.on(def), []record{{recordKey: key, update: &next}}
}

// updateService returns the records that change the tags and metadata of a service, and of its sidecar if it shares them.
func (s *state) updateService(r *messages.UpdateService) ([]record, error) {
	svc := s.services[r.ID]
	if svc == nil {
		return nil, unknownService(r.ID)
	}
	if err := s.authorize(r.Authorizer, []record{{recordKey: recordKey{kindService, r.ID}, service: svc.def}}); err != nil {
		return nil, err
	}
	before, next, setsTags := svc.ownLabels(), svc.ownLabels(), r.Update.ChangesTags()
	if setsTags {
		next.Tags = r.Update.ApplyToTags(svc.def.Tags)
	}
	if r.Update.ChangesMeta() {
		next.Meta = r.Update.ApplyToMeta(svc.def.Meta)
	}
	all, err := s.relabel(svc, next, setsTags)
	side := s.services[definition.SidecarID(r.ID)]
	if err != nil || side == nil || !side.def.LocallyRegisteredAsSidecar || side.def.Proxy.DestinationServiceName != svc.def.Service {
		return all, err
	}
	inherited := side.ownLabels()
	if setsTags = setsTags && slices.Equal(inherited.Tags, before.Tags); setsTags {
		inherited.Tags = next.Tags
	}
	if maps.Equal(inherited.Meta, before.Meta) {
		inherited.Meta = next.Meta
	}
	if !setsTags && inherited.equal(side.ownLabels()) {
		return all, nil
	}
	more, err := s.relabel(side, inherited, setsTags)
	return append(all, more...), err
}

// relabel returns the records that give a service new labels. The service keeps the token that registered it.
func (s *state) relabel(svc *service, next labels, setsTags bool) ([]record, error) {
	def := next.on(svc.def)
	if err := s.rules.validateLabels(def, svc.def); err != nil {
		return nil, fmt.Errorf("%w: %w", messages.ErrInvalidUpdate, err)
	}
	all := []record{{recordKey: recordKey{kindService, def.ID}, service: def, token: svc.token, fromConfig: svc.fromConfig, setsTags: setsTags}}
	if !svc.fromConfig {
		return all, nil
	}
	update := &configUpdate{ID: def.ID, Service: def.Service, Defined: svc.ownLabels(), Current: next}
	if earlier := s.updates[def.ID]; earlier != nil {
		update.Defined = earlier.Defined
	}
	return append(all, record{recordKey: recordKey{kindUpdate, def.ID}, update: update}), nil
}

// validateLabels applies a registration's rules to an updated service. A service that already exceeds a limit may shrink.
func (r rules) validateLabels(def, before *wire.NodeService) error {
	if size := tagBytes(def.Tags); size > maxTagBytes && size > tagBytes(before.Tags) {
		return fmt.Errorf("the tags would take %d bytes, and the limit is %d", size, maxTagBytes)
	}
	if slices.Contains(def.Tags, "") && !slices.Contains(before.Tags, "") {
		return errors.New("a tag cannot be empty")
	}
	if wire.CheckMetaPairs(def.Meta, r.maxMeta) != nil && len(def.Meta) > len(before.Meta) {
		return fmt.Errorf("the service would have %d metadata keys, which is more than limits.service_max_meta allows", len(def.Meta))
	}
	return wire.ValidateInstance(def)
}

func tagBytes(tags []string) (size int) {
	for _, tag := range tags {
		size += len(tag) + 1
	}
	return size
}

func (s *state) updateDeletion(id string) []record {
	if s.updates[id] == nil {
		return nil
	}
	return []record{{recordKey: recordKey{kindUpdate, id}}}
}

func (s *state) applyUpdate(r record) {
	if r.deleted() {
		delete(s.updates, r.id)
		return
	}
	s.updates[r.id] = r.update
}

// mergeUpdates applies persisted updates to the definitions from configuration files. It returns the changes to the updates
// themselves, which must be saved.
func mergeUpdates(records map[recordKey]record) (changed []record) {
	for _, r := range records {
		if r.update == nil {
			continue
		}
		owner, found := records[recordKey{kindService, r.id}]
		def, rebased := r.update.rebase(owner.service, owner.fromConfig)
		if owner.service = def; found {
			records[owner.recordKey] = owner
		}
		changed = append(changed, rebased...)
	}
	for _, r := range changed {
		if records[r.recordKey] = r; r.deleted() {
			delete(records, r.recordKey)
		}
	}
	return changed
}
