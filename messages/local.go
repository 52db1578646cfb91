package messages

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/actor-consul/consul/messages/ordered"
	"github.com/actor-consul/consul/messages/portclaim"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// The errors of registrations at this agent. The actor that returns one adds the ID
// of the service or check. Clients match the texts.
var (
	// ErrScriptsDisabled is returned when a client registers a check that runs a
	// program, and the configuration does not allow that over HTTP.
	ErrScriptsDisabled = errors.New("Scripts are disabled on this agent from remote calls; to enable, configure 'enable_script_checks' to true")
	// ErrLocalScriptsDisabled is returned when a configuration file defines such a
	// check, and the configuration does not allow it.
	ErrLocalScriptsDisabled = errors.New("Scripts are disabled on this agent; to enable, configure 'enable_script_checks' or 'enable_local_script_checks' to true, and restart it")
	// ErrCheckFileDenied is returned when a client registers a check with TLS files that it may not use.
	ErrCheckFileDenied = fmt.Errorf("%w: a check registered through the HTTP API cannot use these TLS files", wire.ErrPermissionDenied)
	// ErrInvalidUpdate is returned when UpdateService would produce an invalid service.
	ErrInvalidUpdate = errors.New("Invalid service update")
	// ErrUnknownService is returned when no service has the given ID.
	ErrUnknownService = errors.New("Unknown service ID")
	// ErrUnknownCheck is returned when no check has the given ID.
	ErrUnknownCheck = errors.New("Unknown check ID")
)

// RegisterService registers a service and its checks at this agent in one step:
// neither the disk nor the catalog ever has only a part of them. It replaces a
// service with the same ID. A check with the same ID keeps its status and output, so
// that registering a service again does not make its health flap.
//
// From:  http, supervisor
// Reply: Unit, once the service is on disk
type RegisterService struct {
	ToLocal
	Asked[Unit]
	Service *wire.NodeService
	Checks  []CheckDefinition
	Token   string `secret:"text"` // ACL token of the service and its checks

	// Sidecar is the proxy to register in the same step; nil: none. It is
	// deregistered together with the service. If it has no port or no checks, it gets
	// those that Consul would choose.
	Sidecar *RegisterService

	// ReplaceChecks removes the checks of the service that are not in Checks, except for
	// the one that marks its maintenance mode.
	ReplaceChecks bool
	// ReplaceEmbeddedChecks is like ReplaceChecks, but also keeps the checks that were registered separately.
	ReplaceEmbeddedChecks bool
	// FromConfig marks a definition from a configuration file. It is not written to
	// the data directory as well.
	FromConfig bool

	// Authorizer holds the client's permissions. Sidecar has its own, because it can have its own token.
	Authorizer LocalAuthorizer `json:"-"`
}

// CheckDefinition is a check and how to run it.
type CheckDefinition struct {
	// Check is the entry for the catalog. An empty status means critical.
	Check *wire.HealthCheck
	// Run says how to run the check. It is nil if the agent does not run it, such as
	// the check that maintenance mode registers.
	Run *wire.CheckType
}

// UpdateService changes the tags and metadata of a service, and of its sidecar if it shares them. Checks are not affected.
//
// From:  http
// Reply: Unit, once the change is on disk; ErrUnknownService, ErrInvalidUpdate
type UpdateService struct {
	ToLocal
	Asked[Unit]
	ID         string
	Update     wire.ServiceUpdate
	Authorizer LocalAuthorizer `json:"-"`
}

// DeregisterService removes a service and its checks.
//
// From:  http, health
// Reply: Unit, once their files are deleted; ErrUnknownService
type DeregisterService struct {
	ToLocal
	Asked[Unit]
	ID           string
	OverdueCheck string          `json:"-"` // set if this check has been critical for too long
	Authorizer   LocalAuthorizer `json:"-"`
}

// RegisterCheck registers a check of this node or of one of its services. It replaces
// a check with the same ID, but keeps its status and output.
//
// From:  http, supervisor
// Reply: Unit, once the check is on disk
type RegisterCheck struct {
	ToLocal
	Asked[Unit]
	CheckDefinition
	Token      string          `secret:"text"`
	FromConfig bool            // as in RegisterService
	Authorizer LocalAuthorizer `json:"-"`
}

// DeregisterCheck removes a check.
//
// From:  http
// Reply: Unit, once its file is deleted; ErrUnknownCheck
type DeregisterCheck struct {
	ToLocal
	Asked[Unit]
	ID         string
	Authorizer LocalAuthorizer `json:"-"`
}

// AwaitSync waits until everything that was registered at this agent before is in the
// catalog, or until an attempt to write it there has failed.
//
// From:  http
// Reply: Unit
type AwaitSync struct {
	ToLocal
	Asked[Unit]
}

// ReadOrders makes the agent compare its registrations with the catalog now, because the catalog may have an order or overridden tags for it.
//
// From:  event, http
// Reply: none
type ReadOrders struct{ ToLocal }

// TokensChanged makes the agent sync now, because its new tokens may be allowed to do what the old ones were not.
//
// From:  tokens
// Reply: none
type TokensChanged struct{ ToLocal }

// PoolRejoined reports that this agent is back in the LAN pool after a possible absence, or under a new name. The catalog may have
// lost its registrations.
//
// From:  gossip
// Reply: none
type PoolRejoined struct{ ToLocal }

// ReplaceDefinitions replaces the definitions of the configuration files, all in one
// step. Checks that are defined before and after keep their results. Definitions that
// are no longer in the files are deregistered.
//
// From:  supervisor
// Reply: Unit, once LocalView shows the definitions; after an error nothing has changed
type ReplaceDefinitions struct {
	ToLocal
	Asked[Unit]
	Services []*RegisterService
	Checks   []*RegisterCheck

	// SkippedFiles lists the invalid files in service_dirs. While there are any, the saved state of missing services is kept.
	SkippedFiles []string
}

// CheckUpdateDenied reports a TTL update whose token was rejected, or is still being resolved. It does not change the check, but may show
// that the service is still running.
//
// From:  http
// Reply: none
type CheckUpdateDenied struct {
	ToLocal
	ID, Status string
	Token      secret.Text
	Pending    bool // the token is still being resolved
}

// SetCheckStatus stores the result of a check. With an empty Status it changes only
// Expires and keeps the result.
//
// From:  health
// Reply: Unit, once LocalView has it; ErrUnknownCheck
type SetCheckStatus struct {
	ToLocal
	Asked[Unit]
	ID     string
	Status string // passing, warning or critical
	Output string

	// Expires is when the result of a TTL check expires. Such a result is stored on
	// disk, so that it survives a restart of the agent.
	Expires time.Time
	// Sender is the digest of the token that reported the result of a TTL check, or empty if no client did.
	Sender string `json:"-"`
	// Authorizer holds the permissions of the client that reported the result of a TTL check.
	Authorizer LocalAuthorizer `json:"-"`
}

// AliasReader says whose permissions an alias check uses to read its target.
type AliasReader struct {
	Agent bool   // the check is defined in a configuration file, and uses the agent's permissions
	Token string `secret:"text"` // otherwise, the token that registered the check
}

// LocalView holds what is registered at this agent, at one moment. An entry that has
// not changed is the same pointer in the next view.
type LocalView struct {
	Services  ordered.Map[*wire.NodeService] // by ID
	Instances ordered.Index                  // by service name: the IDs of its instances
	Checks    ordered.Map[*wire.HealthCheck] // by ID
	Runs      ordered.Map[*wire.CheckType]   // by check ID; only checks that this agent runs
	Expires   ordered.Map[time.Time]         // by check ID; when the result expires, for TTL checks
	ChecksOf  ordered.Index                  // by service ID, or "" for the node: the IDs of its checks
	// Exposed has the checks that the agent makes through the proxy of their service, by service ID.
	Exposed ordered.Map[[]*wire.CheckType]
	Tokens  ordered.Map[string] `secret:"text"` // by service ID: the secret that the service was registered with, if any

	AliasReaders ordered.Map[AliasReader] // by check ID; only alias checks

	// Central is what config entries add to the registrations of proxies and gateways, by service ID.
	Central ordered.Map[*wire.ServiceConfigResponse]

	// Claims holds the services' claims to ports and sockets, oldest first, by portclaim.Use.Key. It is empty until a proxy is registered.
	Claims ordered.Map[[]portclaim.Claim]

	// RefusedServices and RefusedChecks say why the ACLs keep services and checks out of the catalog, by
	// ID. The checks of a refused service are not in the catalog either.
	RefusedServices, RefusedChecks map[string]string

	// Leaving is set once the agent has begun to remove its node from the catalog.
	Leaving bool

	// Changed is closed when a view with different Services, Tokens, Central, Exposed or Claims is published.
	Changed <-chan struct{}
}

// Service returns a service with what config entries add to its registration, or nil.
func (v *LocalView) Service(id string) *wire.NodeService {
	registered, config := v.Services.Get(id), v.Central.Get(id)
	if registered == nil || config == nil {
		return registered
	}
	s := *registered
	wire.CompleteProxy(&s.Proxy, config)
	return &s
}

// NotInCatalog returns why the ACLs keep a check out of the catalog, or "".
func (v *LocalView) NotInCatalog(c *wire.HealthCheck) string {
	if reason := v.RefusedServices[c.ServiceID]; c.ServiceID != "" && reason != "" {
		return reason
	}
	return v.RefusedChecks[c.CheckID]
}

// Stats returns the figures that `consul info` prints in the group "agent". They are
// 0 for a nil view.
func (v *LocalView) Stats() map[string]string {
	if v == nil {
		v = &LocalView{}
	}
	types := map[string]int{}
	for _, c := range v.Checks.All() {
		types[c.Type]++
	}
	return map[string]string{
		"check_monitors": strconv.Itoa(types["script"]),
		"check_ttls":     strconv.Itoa(types["ttl"]),
		"checks":         strconv.Itoa(v.Checks.Len()),
		"services":       strconv.Itoa(v.Services.Len()),
	}
}
