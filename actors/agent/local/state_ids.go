package local

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/wire"
)

// The agent generates the IDs of an instance's checks and sidecar from the instance's ID. A different service may use such a check ID
// until the instance needs it. Any token can choose any instance ID, so only an instance that is named after its service can reclaim one.
// The IDs that an instance could not reclaim are reserved while it is registered.

// The generated IDs, in folded form. The first group is the instance's ID; see package definition.
var (
	generatedCheckID   = lazyregexp.New(`(?s)^service:(.+?)(-sidecar-proxy)?(:[1-9]\d{0,2})?$`)
	generatedSidecarID = lazyregexp.New(`(?s)^(.+)-sidecar-proxy$`)
)

// authorizeID returns an error if a record takes an ID that is generated for a service that the client may not write. An ID that is
// already registered stays usable.
func (s *state) authorizeID(client messages.LocalAuthorizer, r record) error {
	var owner string
	switch {
	case r.service != nil && s.services[r.id] == nil:
		owner = s.serviceNameOf(instanceIn(generatedSidecarID(), r.id))
	case r.check != nil && r.check.ServiceID != "" && s.checks[r.id] == nil:
		owner = s.checkIDOwner(r.check)
	}
	if owner == "" {
		return nil
	}
	if err := client.Require(writeService(owner)); err != nil {
		return idTaken(r, err)
	}
	return nil
}

// checkIDOwner returns the name of the service that a check's ID is reserved for, or "".
func (s *state) checkIDOwner(c *wire.HealthCheck) string {
	name := s.serviceNameOf(instanceIn(generatedCheckID(), c.CheckID))
	if isGeneratedFor(c.CheckID, c.ServiceID) || mayReclaim(name, c) {
		return ""
	}
	return name
}

func isGeneratedFor(checkID, instance string) bool {
	return strings.HasPrefix(identity.Fold(checkID)+":", identity.Fold("service:"+instance+":"))
}

// isNamedAfter reports whether a check ID is "service:" and a service's name, followed by anything but a letter. A sidecar counts as its
// service.
func isNamedAfter(checkID, service string) bool {
	name := strings.TrimSuffix(identity.Fold(service), definition.SidecarID(""))
	rest, ok := strings.CutPrefix(identity.Fold(checkID), "service:"+name)
	return ok && name != "" && strings.IndexFunc(rest, unicode.IsLetter) != 0
}

// mayReclaim reports whether a service has a better claim to a check's ID than the check's own service.
func mayReclaim(service string, c *wire.HealthCheck) bool {
	keeps := c.ServiceID == "" || isNamedAfter(c.CheckID, c.ServiceName) || isGeneratedFor(c.CheckID, c.ServiceID) ||
		strings.HasSuffix(c.CheckID, definition.MovedSuffix)
	return !keeps && isNamedAfter(c.CheckID, service)
}

// reclaimIDs returns the records that rename other services' checks to free an instance's generated IDs, and a draft of the resulting
// state. A client that may write such a check replaces it instead, as in Consul.
func (s *state) reclaimIDs(client messages.LocalAuthorizer, svc *wire.NodeService, checks ...messages.CheckDefinition) (draft *state, moves []record) {
	draft = s
	for _, c := range checks {
		if svc == nil || c.Check == nil || !isGeneratedFor(checkIDOf(c.Check), cmp.Or(svc.ID, svc.Service)) {
			continue
		}
		id := checkIDOf(c.Check)
		holder := draft.checks[draft.foldedChecks[identity.Fold(id)]]
		if holder == nil || holder.fromConfig || !mayReclaim(svc.Service, holder.def) {
			continue
		}
		old := holder.def.CheckID
		if old == id && client.WriteCheck(holder.def) == nil {
			continue
		}
		if draft == s {
			draft = s.clone()
		}
		moved := draft.movedCheck(holder)
		draft.removeCheck(old)
		draft.applyCheck(moved)
		moves = append(moves, moved, record{recordKey: recordKey{kindResult, old}})
		if old != id {
			moves = append(moves, record{recordKey: recordKey{kindCheck, old}})
		}
	}
	return draft, moves
}

// movedCheck returns the record of a check under a free ID.
func (s *state) movedCheck(c *check) record {
	def := *c.def
	def.Notes = strings.TrimSpace(fmt.Sprintf("Renamed, because the ID %q belongs to a different service; choose another. %s", def.CheckID, def.Notes))
	for s.foldedChecks[identity.Fold(def.CheckID)] != "" {
		def.CheckID += definition.MovedSuffix
	}
	return record{recordKey: recordKey{kindCheck, def.CheckID}, check: &def, run: c.run, token: c.token, embedded: c.embedded, movedFrom: c.def.CheckID}
}

// explainDenial adds the ID to the denial of a record that would replace a different service's instance or check.
func (s *state) explainDenial(r record, err error) error {
	svc, c := s.services[r.id], s.checks[r.id]
	if r.service != nil && svc != nil && svc.def.Service != r.service.Service || r.check != nil && c != nil && c.def.ServiceName != r.check.ServiceName {
		return idTaken(r, err)
	}
	return err
}

func idTaken(r record, err error) error {
	return fmt.Errorf("%w: the %s ID %q is taken by or reserved for a different service; choose another", err, r.kind, r.id)
}

// instanceIn returns the folded instance ID in a generated ID, or "" if the ID does not match the pattern.
func instanceIn(pattern *regexp.Regexp, id string) string {
	if match := pattern.FindStringSubmatch(identity.Fold(id)); match != nil {
		return match[1]
	}
	return ""
}

// serviceNameOf returns the service name of the instance with a folded ID, or "".
func (s *state) serviceNameOf(folded string) string {
	if id, ok := s.foldedServices[folded]; ok {
		return s.services[id].def.Service
	}
	return ""
}
