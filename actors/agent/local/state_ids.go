package local

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/lib/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// The agent generates the IDs of an instance's checks and sidecar from the instance's ID. A different service must not take them,
// or the instance could not register.

// The generated IDs, in folded form. The first group is the instance's ID; see package definition.
var (
	generatedCheckID   = regexp.MustCompile(`(?s)^service:(.+?)(-sidecar-proxy)?(:[1-9]\d{0,2})?$`)
	generatedSidecarID = regexp.MustCompile(`(?s)^(.+)-sidecar-proxy$`)
)

var (
	// plainName matches the usual service names, unlike an address or a path.
	plainName = regexp.MustCompile(`^[\w-]+$`)
	// idWords replaces the characters that commonly join the words of an ID with a colon.
	idWords = strings.NewReplacer("-", ":", "_", ":", ".", ":", "/", ":", " ", ":")
)

// authorizeID returns an error if a record takes an ID that is generated for a service that the client may not write. An ID that is
// already registered stays usable.
func (s *state) authorizeID(client messages.LocalAuthorizer, r record) error {
	var owner string
	switch {
	case r.service != nil && s.services[r.id] == nil:
		owner = s.serviceNameOf(instanceIn(generatedSidecarID, r.id))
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

// checkIDOwner returns the name of the service that a check's ID is reserved for, or "". An ID for an instance that is not registered
// is reserved for the service with that name, unless it mentions the check's own instance ID or service name, as in service:ttl-web.
func (s *state) checkIDOwner(c *wire.HealthCheck) string {
	instance := instanceIn(generatedCheckID, c.CheckID)
	mentions := func(own string) bool {
		return strings.Contains(idWords.Replace(":"+instance+":"), idWords.Replace(":"+identity.Fold(own)+":"))
	}
	switch name := s.serviceNameOf(instance); {
	case strings.HasPrefix(identity.Fold(c.CheckID)+":", identity.Fold("service:"+c.ServiceID+":")): // generated for its own instance
		return ""
	case name != "":
		return name
	case mentions(c.ServiceID), mentions(c.ServiceName), !plainName.MatchString(instance):
		return ""
	default:
		return instance
	}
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
