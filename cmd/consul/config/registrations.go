package config

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/actors/lib/rules/unknownfield"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/keyname"
	"github.com/actor-consul/consul/messages/wire"
)

// Registrations returns the services and checks that the configuration files define, as
// messages to register them with this agent. Load has reported the mistakes in them, so that an
// error is not to be expected.
func (rt *Runtime) Registrations() (services []*messages.RegisterService, checks []*messages.RegisterCheck, err error) {
	var errs []error
	for i := range rt.Services {
		d, err := rt.Services[i].Definition()
		if err == nil {
			var r *messages.RegisterService
			if r, err = definition.Service(d); err == nil {
				services = append(services, r)
			}
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("service %q in the configuration cannot be registered: %w", rt.Services[i].Name, err))
		}
	}
	for i := range rt.Checks {
		d := rt.Checks[i].definition()
		r, err := definition.Check(d)
		if err != nil {
			errs = append(errs, fmt.Errorf("check %q in the configuration cannot be registered: %w", d.Name, err))
			continue
		}
		r.FromConfig = true
		checks = append(checks, r)
	}
	for _, r := range services {
		r.FromConfig = true
		if r.Sidecar != nil {
			r.Sidecar.FromConfig = true
		}
	}
	definition.SeparateChecks(services, checks)
	return services, checks, errors.Join(errs...)
}

// definition converts the check to the type for registrations over HTTP.
func (c *Check) definition() *wire.CheckDefinition {
	d := &wire.CheckDefinition{ServiceID: c.ServiceID, Token: c.Token.Reveal(), CheckType: *checkType(c)}
	d.Name = cmp.Or(c.Name, c.ID)
	return d
}

// Definition converts the service to the type for registrations over HTTP.
func (s *Service) Definition() (*wire.ServiceDefinition, error) {
	d := &wire.ServiceDefinition{
		Kind: wire.ServiceKind(s.Kind), ID: s.ID, Name: s.Name, Tags: s.Tags, Address: s.Address, Meta: s.Meta,
		Port: s.Port, SocketPath: s.SocketPath, Token: s.Token.Reveal(), EnableTagOverride: s.EnableTagOverride,
	}
	for _, p := range s.Ports {
		d.Ports = append(d.Ports, wire.ServicePort(p))
	}
	if len(s.TaggedAddresses) > 0 {
		d.TaggedAddresses = map[string]wire.ServiceAddress{}
		for tag, a := range s.TaggedAddresses {
			d.TaggedAddresses[tag] = wire.ServiceAddress(a)
		}
	}
	if s.Weights != (Weights{}) {
		d.Weights = &wire.Weights{Passing: cmp.Or(s.Weights.Passing, 1), Warning: s.Weights.Warning}
	}
	if s.Locality != (Locality{}) {
		d.Locality = &wire.Locality{Region: s.Locality.Region, Zone: s.Locality.Zone}
	}
	for i := range s.Checks {
		d.Checks = append(d.Checks, checkType(&s.Checks[i]))
	}
	if err := convertObject("proxy", s.Proxy, &d.Proxy); err != nil {
		return nil, err
	}
	return d, convertObject("connect", s.Connect, &d.Connect)
}

// convertObject converts an object of a file, which has no type yet, to T.
func convertObject[T any](key string, object map[string]any, into **T) error {
	if len(object) == 0 {
		return nil
	}
	text, err := json.Marshal(wrapLists(object))
	if err == nil {
		err = cmp.Or(json.Unmarshal(text, into), wire.CheckUntypedTenancy(object), rejectUnknownKeys[T](text))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", key, err)
	}
	return nil
}

// rejectUnknownKeys returns an error for the first key that decoding into T would drop.
func rejectUnknownKeys[T any](text []byte) error {
	for _, f := range unknownfield.Find(text, reflect.TypeFor[T]()) {
		if !f.Harmless() {
			return f
		}
	}
	return nil
}

// AttachChecks moves top-level checks into the services that they name, so that each service can be registered with all of its checks in
// one step. It returns an error for a check that belongs to none of them.
func AttachChecks(services []Service, checks []Check) error {
	for _, c := range checks {
		c.ID, c.Name = cmp.Or(c.ID, c.Name), cmp.Or(c.Name, c.ID)
		attached := false
		for i := range services {
			s := &services[i]
			if cmp.Or(s.ID, s.Name) != c.ServiceID {
				continue
			}
			for j := range s.Checks { // default IDs depend on the number of checks
				s.Checks[j].ID = cmp.Or(s.Checks[j].ID, definition.DefaultCheckID(c.ServiceID, j, len(s.Checks)))
			}
			s.Checks, attached = append(s.Checks, c), true
			if mistake := s.mistake(); mistake != "" {
				return fmt.Errorf("service %q: %s", s.Name, mistake)
			}
		}
		if !attached {
			return fmt.Errorf("check %q belongs to no service in these files; set its service_id to the ID of one, or move it to the agent's configuration", c.ID)
		}
	}
	return nil
}

// listKeys are the keys below proxy and connect whose values are lists. In HCL, a list with
// one item may be written as a block, which is decoded as an object.
var listKeys = []string{"upstreams", "paths", "checks", "envoyextensions", "ports", "localserviceports"}

// wrapLists returns a copy of an object in which the values of listKeys are lists. It does
// not change the object "config", which is the configuration of the proxy itself.
func wrapLists(from map[string]any) map[string]any {
	wrapped := make(map[string]any, len(from))
	for key, value := range from {
		name := keyname.Fold(key)
		if object, ok := value.(map[string]any); ok && name != "config" {
			value = wrapLists(object)
			if slices.Contains(listKeys, name) {
				value = []any{value}
			}
		}
		wrapped[key] = value
	}
	return wrapped
}
