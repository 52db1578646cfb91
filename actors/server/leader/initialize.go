package leader

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Defaults are what the first leader of a datacenter writes.
type Defaults struct {
	Datacenter string
	Autopilot  wire.AutopilotConfig
	CA         *CA  // nil: there is no service mesh
	ACL        *ACL // nil: access control is off

	// ConfigEntries are written by each new leader, unless there is an entry of the same kind
	// and name.
	ConfigEntries []wire.ConfigEntry
	Rejected      func([]Rejection) // called after each complete attempt, also if no entry was rejected; optional
}

// Rejection is a config entry that the state has rejected.
type Rejection struct {
	Entry wire.ConfigEntry
	Err   error
}

// CA is the configuration of the certificate authority of the service mesh.
type CA struct {
	ClusterID string         // default: a random one
	Provider  string         // default: the built-in one
	Config    map[string]any // over the defaults
	Secondary bool           // the primary datacenter has the root, and names the cluster
}

// Initialize writes the defaults that the state in view lacks.
func Initialize(ctx context.Context, a dispatch.Access, view *state.View, d Defaults) error {
	if view.AwaitsRestore() { // the snapshot has the rest, and a new CA could replace the intermediate in Vault
		return initializeACL(ctx, view, d.ACL)
	}
	steps := []func(context.Context, dispatch.Access, *state.View, Defaults) error{initializeAutopilot, initializeCA}
	// At the same time: the catalog has no health checks of agents before this is done.
	failed := make([]error, len(steps))
	var running sync.WaitGroup
	for i, step := range steps {
		running.Go(func() { failed[i] = step(ctx, a, view, d) })
	}
	running.Wait()
	return errors.Join(errors.Join(failed...), InitializeEntries(ctx, a, view, d), initializeACL(ctx, view, d.ACL))
}

func initializeAutopilot(ctx context.Context, a dispatch.Access, view *state.View, d Defaults) error {
	if _, there := view.AutopilotConfig(nil); there != nil {
		return nil
	}
	args := &wire.AutopilotSetConfigRequest{Datacenter: d.Datacenter, Config: d.Autopilot}
	return dispatch.Write(ctx, a, endpoint.AutopilotSetConfiguration, args, new(bool))
}

// outages are the errors of a write that do not depend on its content.
var outages = []error{
	messages.ErrNotLeader, messages.ErrNoLeader, messages.ErrLeadershipLost, messages.ErrUnavailable, messages.ErrCrashed, messages.ErrOverloaded,
	messages.ErrLogUnwritable, messages.ErrImpaired, dispatch.ErrNoMemory, dispatch.ErrUnavailable,
}

// InitializeEntries creates the config entries that the state in view lacks, in any order that works. It only reports an entry that is
// rejected, because a conflict with stored entries must not block the leader's other work.
func InitializeEntries(ctx context.Context, a dispatch.Access, view *state.View, d Defaults) error {
	var rejected []wire.ConfigEntry
	var causes []Rejection
	for _, e := range d.ConfigEntries {
		if _, there := view.ConfigEntry(nil, e.GetKind(), e.GetName()); there != nil {
			continue
		}
		args := &wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsertCAS, Datacenter: d.Datacenter, Entry: e} // with index 0: only if there is none
		err := dispatch.Write(ctx, a, endpoint.ConfigEntryApply, args, new(bool))
		if err == nil {
			continue
		}
		err = fmt.Errorf("write config_entries.bootstrap %s/%s: %w", e.GetKind(), e.GetName(), err)
		if ctx.Err() != nil || slices.ContainsFunc(outages, func(outage error) bool { return errors.Is(err, outage) }) {
			return err
		}
		rejected, causes = append(rejected, e), append(causes, Rejection{e, err})
	}
	if len(rejected) < len(d.ConfigEntries) {
		d.ConfigEntries = rejected
		return InitializeEntries(ctx, a, view, d)
	}
	if d.Rejected != nil {
		d.Rejected(causes)
	}
	return nil
}

// errCAInterrupted is returned when another leader has made the authority meanwhile.
var errCAInterrupted = errors.New("the CA was initialized concurrently")

// initializeCA writes the configuration of the certificate authority. The built-in one of a primary datacenter gets its root at
// once, so that it works when the first node is in the catalog. The authority actor gives any other one its root.
func initializeCA(ctx context.Context, a dispatch.Access, view *state.View, d Defaults) error {
	if _, _, there := view.CARoots(nil); d.CA == nil || there != nil {
		return nil
	}
	first, err := connectca.First(d.CA.ClusterID, d.CA.Provider, d.CA.Config, d.CA.Secondary, time.Now())
	if err != nil {
		return err
	}
	for _, r := range connectca.Steps(new(connectca.State), first) {
		r.Datacenter = d.Datacenter
		var done bool
		if err := dispatch.Write(ctx, a, endpoint.ConnectCAApply, r, &done); err != nil {
			return err
		}
		if !done && r.Op != wire.CASetConfig { // the first configuration has no result
			return errCAInterrupted
		}
	}
	return nil
}
