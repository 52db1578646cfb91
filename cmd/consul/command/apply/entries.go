package apply

import (
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// entrySection handles config/. It reads the cluster's entries of all kinds, because they are validated together.
type entrySection struct {
	sides[wire.ConfigEntry]
	kinds  map[string]bool // the kinds that the source has
	hidden []string        // the directories of the kinds that ACLs have filtered
}

type entryObject = object[wire.ConfigEntry]

func kindDir(kind string) string          { return entriesDir + kind + "/" }
func entryPath(e wire.ConfigEntry) string { return kindDir(e.GetKind()) + e.GetName() }

// newEntry returns the object of an entry, whose value it does not change.
func newEntry(e wire.ConfigEntry) (*entryObject, error) {
	declared, err := declaredPart(e)
	if err != nil {
		return nil, err
	}
	switch e := declared.(type) {
	case *api.InlineCertificateConfigEntry:
		e.PrivateKey = masked(e.PrivateKey)
	case *wire.ServiceIntentions:
		for _, s := range e.Sources {
			s.Precedence, s.Type = 0, api.IntentionSourceType(strings.TrimPrefix(string(s.Type), string(api.IntentionSourceConsul)))
		}
	}
	content, err := entryDocument(declared)
	return &entryObject{value: e, path: entryPath(e), content: content, index: e.GetModifyIndex()}, err
}

// entryDocument returns an entry as the servers show it, without the fields that they maintain. Unlike the Go client's JSON, that omits the
// empty fields which older servers would reject.
func entryDocument(e wire.ConfigEntry) (string, error) {
	text, err := configentry.Render(wire.EntryContent(e)).MarshalJSON()
	if err != nil {
		return "", err
	}
	var shown struct {
		Kind, Name string
		Fields     map[string]jsontext.Value `json:",embed"`
	}
	err = json.Unmarshal(text, &shown)
	maps.DeleteFunc(shown.Fields, func(name string, value jsontext.Value) bool {
		return name == "Hash" || name == "Status" || slices.Contains([]string{`{}`, `null`, `""`, `0`, `false`}, string(value))
	})
	return document(shown), err
}

// declaredPart returns a normalized copy of an entry, as the servers would receive it, without what they add.
func declaredPart(e wire.ConfigEntry) (wire.ConfigEntry, error) {
	text, err := json.Marshal(wire.EntryContent(wire.PlainEntry(e)))
	if err == nil {
		e, err = api.DecodeConfigEntryFromJSON(text)
	}
	if err != nil {
		return nil, err
	}
	configentry.Normalize(e)
	clearEmpty(reflect.ValueOf(e))
	if status := configentry.Status(e); status != nil {
		*status = api.ConfigEntryStatus{}
	}
	switch e := e.(type) {
	case *wire.ServiceIntentions:
		for _, s := range e.Sources {
			if len(s.LegacyMeta) == 0 { // only a source with an ID can have metadata
				s.LegacyID, s.LegacyCreateTime, s.LegacyUpdateTime = "", nil, nil
			}
		}
	case *api.IngressGatewayConfigEntry:
		omitZeroLimits(e)
	}
	return e, nil
}

// omitZeroLimits removes the limits of 0, which mean no limit of the service's own. Consul stores them, but does not return them.
func omitZeroLimits(e *api.IngressGatewayConfigEntry) {
	for _, l := range e.Listeners {
		for i := range l.Services {
			s := &l.Services[i]
			for _, limit := range []**uint32{&s.MaxConnections, &s.MaxPendingRequests, &s.MaxConcurrentRequests} {
				if *limit != nil && **limit == 0 {
					*limit = nil
				}
			}
		}
	}
}

func (s *entrySection) dir() string { return entriesDir }
func (s *entrySection) records() []wire.MessageType {
	return []wire.MessageType{wire.ConfigEntryRequestType}
}

func (s *entrySection) offer(e wire.ConfigEntry, f *file, sc *scope) error {
	e, err := declaredPart(e)
	if err != nil {
		return err
	}
	o, err := newEntry(e)
	if err != nil || !sc.selects(o.path, f.path) {
		return err
	}
	s.kinds[e.GetKind()] = true
	return s.source.declare(o, f)
}

// selectsByKind reports whether a scope selects config entries by their own paths, so that any file may hold one.
func selectsByKind(sc *scope) bool {
	return slices.ContainsFunc(configentry.WritableKinds, func(kind string) bool { return sc.touches(kindDir(kind)) })
}

func (s *entrySection) load(f *file, sc *scope) error {
	if !sc.has(f.path) && !selectsByKind(sc) {
		return nil // an error in another team's file does not matter
	}
	raw, err := f.parse()
	if err != nil {
		return err
	}
	e, err := configentry.Decode(raw)
	if err != nil {
		return err
	}
	return s.offer(e, f, sc)
}

func (s *entrySection) restore(f *file, view *state.View, sc *scope) error {
	_, entries := view.AllConfigEntries(nil)
	for _, e := range entries {
		if !slices.Contains(configentry.WritableKinds, e.GetKind()) {
			continue
		}
		if err := s.offer(e, f, sc); err != nil {
			return f.fail(err)
		}
	}
	return nil
}

// datacenterOf returns the datacenter whose indexes a write of a kind must match.
func (c *cluster) datacenterOf(kind string) string {
	if slices.Contains(configentry.ReplicatedKinds, kind) {
		return c.primary
	}
	return ""
}

func (s *entrySection) read(ctx context.Context, c *cluster, sc *scope) error {
	kinds := configentry.WritableKinds
	lists, filtered := make([][]wire.ConfigEntry, len(kinds)), make([]bool, len(kinds))
	err := each(ctx, c.progress, "Reading config entries", kinds, func(ctx context.Context, i int, kind string) error {
		entries, meta, err := c.ConfigEntries().List(kind, c.query(ctx, c.datacenterOf(kind)))
		switch {
		case err == nil:
			lists[i], filtered[i] = entries, meta.ResultsFilteredByACLs
		case wire.Matches(err, wire.ErrUnknownKind) && !s.kinds[kind]: // the servers are older
			return nil
		}
		return err
	})
	if err != nil {
		return err
	}
	for i, kind := range kinds {
		if filtered[i] && (sc.exports || s.kinds[kind]) && sc.needsAll(kindDir(kind)) {
			return errHidden(kindDir(kind))
		}
		if filtered[i] {
			s.hidden = append(s.hidden, kindDir(kind))
		}
		for _, e := range lists[i] {
			o, err := newEntry(e)
			if err != nil {
				return fmt.Errorf("%s: %w", entryPath(e), err)
			}
			s.cluster.put(o)
		}
	}
	unseen := slices.DeleteFunc(s.missing(), func(o *entryObject) bool { return !slices.Contains(s.hidden, kindDir(o.value.GetKind())) })
	return requireEach(ctx, c, unseen, func(e wire.ConfigEntry) acl.Right {
		kind, _ := configentry.Lookup(e.GetKind()) // it is writable
		return endpoint.EntryPermission(kind.Read, acl.Read, e.GetName())
	})
}

func (s *entrySection) export(e *export, sc *scope) {
	for _, o := range s.cluster.sorted() {
		switch kind := o.value.GetKind(); {
		case !sc.selects(o.path):
		case kind == api.InlineCertificate:
			e.notes = append(e.notes, "Omitted "+o.path+", because it has a private key.")
		default:
			e.addJSON(kindDir(kind), o.value.GetName(), o.content)
		}
	}
}
