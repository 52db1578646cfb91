package proxy

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/extension"
	"github.com/actor-consul/consul/messages/wire"
)

// Extension is an Envoy extension with its parsed arguments.
type Extension struct {
	*wire.EnvoyExtension
	extension.Scope
	Args any   // see extension.Read
	Err  error // why the arguments are unusable

	failsClosed bool // see Snapshot.failsClosed
}

// Mandatory reports whether traffic in the extension's scope must be refused if the extension cannot be applied. Access logging is
// exempt because it never denies a request.
func (e *Extension) Mandatory() bool {
	return e.failsClosed || e.Required && e.Name != api.BuiltinOTELAccessLoggingExtension
}

// Failure wraps the reason why the extension cannot be applied.
func (e *Extension) Failure(cause error) error {
	return fmt.Errorf("the extension %s cannot be applied: %w", e.Name, cause)
}

// Extensions returns the extensions that apply to the proxy's own listeners, in order. envoyVersion is empty if it is unknown.
func (snap *Snapshot) Extensions(envoyVersion string) (all []*Extension) {
	for i := range snap.Service.Proxy.EnvoyExtensions {
		if given := &snap.Service.Proxy.EnvoyExtensions[i]; given.Name != api.BuiltinAWSLambdaExtension { // it applies to the service's callers
			if e := snap.ReadExtension(given, envoyVersion); e != nil && e.ProxyType == string(snap.Service.Kind) {
				e.failsClosed = snap.failsClosed(e, envoyVersion)
				all = append(all, e)
			}
		}
	}
	return append(all, snap.misplacedExtensions(envoyVersion)...)
}

// failsClosed reports whether an extension is an authorization check that must deny if it cannot be made, even if it is not required.
// A check for HTTP in proxy-defaults also reaches the sidecars of TCP services, which it cannot be meant for.
func (snap *Snapshot) failsClosed(e *Extension, envoyVersion string) bool {
	service := snap.Service.Proxy.DestinationServiceName
	authz := e.bindingCheck(service)
	if authz == nil {
		return false
	}
	own, _ := SidecarOf(snap.Service.Proxy.Config)
	return e.Outbound || authz.GrpcService != nil || IsHTTP(own.Protocol) ||
		slices.ContainsFunc(snap.ownChecks(service, envoyVersion), func(c *extension.AuthzConfig) bool { return c.GrpcService == nil })
}

// bindingCheck returns the configuration of builtin/ext-authz, or nil if it is advisory or the service is the authorization service.
func (e *Extension) bindingCheck(service string) *extension.AuthzConfig {
	authz, ok := e.Args.(*extension.ExtAuthz)
	if !ok || authz.Config.FailureModeAllow || service != "" && authz.Config.Target().Service.Name == service {
		return nil
	}
	return &authz.Config
}

// ownChecks returns the binding checks of inbound traffic in a service's own service-defaults.
func (snap *Snapshot) ownChecks(service, envoyVersion string) (all []*extension.AuthzConfig) {
	for _, given := range snap.ServiceExtensions[service] {
		if e := snap.ReadExtension(&given, envoyVersion); e != nil && e.Inbound && e.bindingCheck(service) != nil {
			all = append(all, e.bindingCheck(service))
		}
	}
	return all
}

// misplacedExtensions returns the extensions that were written for this gateway, but whose ProxyType excludes it. Each has an error.
func (snap *Snapshot) misplacedExtensions(envoyVersion string) (all []*Extension) {
	for _, given := range snap.GatewayExtensions {
		// A property-override cannot deny a request, so it is only reported.
		given.Required = given.Required && given.Name != api.BuiltinPropertyOverrideExtension
		e := snap.ReadExtension(&given, envoyVersion)
		if e == nil || e.ProxyType == string(snap.Service.Kind) || e.Name == api.BuiltinAWSLambdaExtension {
			continue
		}
		e.Args, e.Err = nil, fmt.Errorf("its ProxyType is %s, so it has no effect on this %s: remove it from the service-defaults of %q, "+
			"or move it to a service that has a sidecar", e.ProxyType, snap.Service.Kind, snap.Service.Service)
		all = append(all, e)
	}
	return all
}

// SkippedExtensions reports the required inbound extensions of the services behind a terminating gateway, which does not run them.
// It refuses a service's traffic if such an extension could deny a request, which all but property-override can.
func (snap *Snapshot) SkippedExtensions() (refusals, skipped []error) {
	for _, in := range snap.Inbound {
		if err := snap.RefusesLinked(in); err != nil {
			refusals = append(refusals, err)
			continue
		}
		for _, name := range snap.skippedFor(in) {
			skipped = append(skipped, fmt.Errorf("the required extension %s of the service %q has no effect at this terminating gateway, "+
				"which forwards the traffic without it: restrict the service with intentions, or give it a sidecar", name, in.Service))
		}
	}
	return refusals, skipped
}

// RefusesLinked returns the reason why a terminating gateway must close a linked service's connections, or nil.
func (snap *Snapshot) RefusesLinked(in *Inbound) error {
	var cause error
	guards := slices.DeleteFunc(snap.skippedFor(in), func(name string) bool { return name == api.BuiltinPropertyOverrideExtension })
	switch b := in.Behind; {
	case b != nil && b.Link != nil && b.Link.SNI != "" && b.Link.CAFile == "": // only in a stored entry
		cause = errSNIWithoutCA
	case b != nil && len(snap.ownChecks(in.Service, "")) > 0:
		cause = errAuthzBehindGateway
	case len(guards) > 0:
		cause = fmt.Errorf("a terminating gateway cannot apply the required extension %s: give the service a sidecar, "+
			"or set Required = false to forward its traffic unchecked", guards[0])
	default:
		return nil
	}
	return Refusal(fmt.Sprintf("the filter chain of the service %q", in.Service), cause)
}

var (
	errSNIWithoutCA       = errors.New("the terminating-gateway entry sets SNI without CAFile: add CAFile to connect over TLS, or remove SNI to connect without it")
	errAuthzBehindGateway = errors.New("a terminating gateway cannot apply the extension builtin/ext-authz: give the service a sidecar, " +
		"or set FailureModeAllow = true and Required = false to forward its traffic unchecked")
)

// skippedFor returns the names of a linked service's required inbound extensions that the gateway does not run.
func (snap *Snapshot) skippedFor(in *Inbound) (names []string) {
	if in.Behind == nil || in.Behind.Settings == nil {
		return nil
	}
	for _, given := range in.Behind.Settings.EnvoyExtensions {
		e := Extension{EnvoyExtension: (*wire.EnvoyExtension)(&given), Scope: extension.ScopeOf(given.Name, given.Arguments)}
		own := e.ProxyType == string(snap.Service.Kind) && slices.ContainsFunc(snap.Service.Proxy.EnvoyExtensions, func(other wire.EnvoyExtension) bool {
			return other.Name == e.Name && reflect.DeepEqual(other.Arguments, e.Arguments)
		})
		forService := e.ProxyType == string(wire.ServiceKindConnectProxy) || e.ProxyType == string(snap.Service.Kind) // not for other gateways
		if e.Mandatory() && e.Inbound && forService && !own && e.Name != api.BuiltinAWSLambdaExtension {
			names = append(names, e.Name)
		}
	}
	return names
}

// ReadExtension parses an extension. It returns nil if the extension's version constraints exclude this proxy. An unknown version
// meets every constraint, so that a required extension is never skipped for lack of one.
func (snap *Snapshot) ReadExtension(given *wire.EnvoyExtension, envoyVersion string) *Extension {
	e := &Extension{EnvoyExtension: given, Scope: extension.ScopeOf(given.Name, given.Arguments)}
	for _, v := range [][2]string{{envoyVersion, given.EnvoyVersion}, {snap.Node.Meta[wire.MetaConsulVersion], given.ConsulVersion}} {
		if v[0] == "" || v[1] == "" {
			continue
		}
		fits, err := extension.Fits(v[0], v[1])
		if e.Err = err; err != nil {
			return e
		} else if !fits {
			return nil
		}
	}
	e.Args, e.Err = extension.Read(given.Name, given.Arguments)
	return e
}
