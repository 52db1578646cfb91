package operations

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"time"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Orders configures Maintenance.
type Orders struct {
	Events ask.Address[messages.Event] // fires user events. Without it, agents do not learn of an order immediately.
}

// ErrUnknownNode is returned by Maintenance for a node that is not in the catalog.
var ErrUnknownNode = wire.NewError("Unknown node")

// ErrInvalidMaintenance is returned by Maintenance for a request that can never succeed.
var ErrInvalidMaintenance = wire.NewError("Invalid maintenance")

// Maintenance enables or disables maintenance mode for any node or instance. Consul has no such method. The leader executes it:
//
//  1. It writes the maintenance check to the catalog, marked as an order (a pending request). Clients see it immediately.
//  2. It fires an event that makes the node's agent read the catalog. The caller's token is never sent to that agent.
//  3. The agent applies the order: it registers the check as its own, or deletes it.
//
// An agent that is down applies the order when it returns. A node without an agent needs no order.
var Maintenance = &dispatch.Operation[wire.MaintenanceRequest, struct{}]{Method: "Catalog.Maintenance", Run: maintenance}

const (
	// orderTimeout is how long the leader waits for the agent to apply an order.
	orderTimeout = 6 * time.Second
	// orderRepeat is the interval for resending the event, because gossip may lose it.
	orderRepeat = 2 * time.Second
	// maxReason limits the maintenance reason, in bytes.
	maxReason = 4 << 10
)

func maintenance(ctx context.Context, a dispatch.Access, args *wire.MaintenanceRequest, _ *struct{}) error {
	if err := a.ConfirmLeader(ctx); err != nil {
		return err
	}
	if err := checkMaintenance(a, args); err != nil {
		return err
	}
	view := a.Agent().View()
	_, before := view.NodeCheck(nil, args.Node, wire.MaintenanceID(args.ServiceID))
	_, agent := view.NodeCheck(nil, args.Node, wire.SerfCheckID)
	check := wire.MaintenanceCheck(args.ServiceID, args.Reason)
	check.Output = maintenanceTerms(a, args, before).String()
	switch {
	case !args.Enable && before == nil:
		return nil
	case !args.Enable && agent == nil:
		return setMaintenanceCheck(ctx, a, args, nil)
	case agent == nil:
		return setMaintenanceCheck(ctx, a, args, check)
	case !args.Enable:
		check.Status, check.Notes, check.Output = wire.HealthPassing, "The maintenance has ended.", ""
	}
	check.Type = wire.MaintenanceOrderType
	if err := setMaintenanceCheck(ctx, a, args, check); err != nil || agent.Status != wire.HealthPassing {
		return err
	}
	ctx = context.WithoutCancel(ctx) // an order that the agent would drop must be rolled back even if the caller disconnects
	if orderTaken(ctx, a, args) {
		return nil
	}
	if err := setMaintenanceCheck(ctx, a, args, before); err != nil {
		return err
	}
	return fmt.Errorf("the agent on %s did not pick up the request within %s, so it was canceled. HashiCorp Consul agents do not support remote maintenance: run `consul maint` on that node",
		args.Node, orderTimeout)
}

// checkMaintenance validates and authorizes the request. It requires the same permissions as the agent's own maintenance routes.
func checkMaintenance(a dispatch.Access, args *wire.MaintenanceRequest) error {
	view := a.Agent().View()
	service := view.StoredService(args.Node, args.ServiceID)
	right := acl.NodeWrite(args.Node)
	switch {
	case args.ServiceID != "" && service != nil:
		right = acl.ServiceWrite(service.Service)
	case args.ServiceID != "":
		right = acl.NodeRead(args.Node) // needed to learn that the instance does not exist
	}
	switch err := a.May(right); {
	case err != nil:
		return err
	case view.StoredNode(args.Node) == nil:
		return fmt.Errorf("%w %q", ErrUnknownNode, args.Node)
	case args.ServiceID != "" && service == nil:
		return fmt.Errorf("%w %q on node %q", endpoint.ErrUnknownService, args.ServiceID, args.Node)
	case args.ServiceID == wire.ConsulServiceID:
		return fmt.Errorf("%w: the consul service cannot be put into maintenance; use node maintenance instead", ErrInvalidMaintenance)
	case args.Duration < 0 || len(args.Reason) > maxReason:
		return fmt.Errorf("%w: the duration must not be negative, and the reason is limited to %d bytes", ErrInvalidMaintenance, maxReason)
	}
	return nil
}

// maintenanceTerms keeps the start of a maintenance that is already in effect.
func maintenanceTerms(a dispatch.Access, args *wire.MaintenanceRequest, before *wire.HealthCheck) wire.MaintenanceTerms {
	terms := wire.MaintenanceTerms{Begin: time.Now()}
	if before != nil && before.MarksMaintenance() {
		terms.Begin = wire.ParseMaintenanceTerms(before.Output).Begin
	}
	if t := a.Agent().View().ACLTokenBySecret(nil, args.Token); t != nil {
		terms.Author = cmp.Or(t.Label(), t.AccessorID)
	}
	if terms.End = args.Until; terms.End.IsZero() && args.Duration > 0 {
		terms.End = time.Now().Add(args.Duration)
	}
	return terms
}

// setMaintenanceCheck writes the maintenance check, or deletes it if check is nil.
func setMaintenanceCheck(ctx context.Context, a dispatch.Access, args *wire.MaintenanceRequest, check *wire.HealthCheck) error {
	if check == nil {
		gone := &wire.DeregisterRequest{Datacenter: args.Datacenter, Node: args.Node, CheckID: wire.MaintenanceID(args.ServiceID)}
		return dispatch.Write(ctx, a, endpoint.Deregister, gone, new(struct{}))
	}
	own := *check // the endpoint fills in fields
	return dispatch.Write(ctx, a, endpoint.Register, &wire.RegisterRequest{Datacenter: args.Datacenter, Node: args.Node, SkipNodeUpdate: true, Check: &own}, new(struct{}))
}

// orderTaken notifies the node's agent of a maintenance order, and reports whether the agent applied it within orderTimeout.
func orderTaken(ctx context.Context, a dispatch.Access, args *wire.MaintenanceRequest) bool {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	var fired time.Time
	for {
		ws, view := memdb.NewWatchSet(), a.Agent().View()
		if _, c := view.NodeCheck(ws, args.Node, wire.MaintenanceID(args.ServiceID)); c == nil || c.Type != wire.MaintenanceOrderType {
			return args.Enable == (c != nil) // Consul's agent undoes the order when it reads the catalog
		}
		if ctx.Err() != nil {
			return false
		}
		if time.Since(fired) >= orderRepeat {
			fired = time.Now()
			event := messages.UserEvent{Name: messages.OrderEvent, NodeFilter: "(?i)^" + regexp.QuoteMeta(args.Node) + "$"}
			_, _ = ask.Do(ctx, dispatch.Feature[Orders](a).Events, &messages.FireEvent{Event: event}) // the loop retries after an error
		}
		wait, stop := context.WithDeadline(ctx, fired.Add(orderRepeat))
		ws.Add(view.Abandoned()) // as in watch.State, which this package cannot import
		if ws.WatchCtx(wait) == nil {
			select {
			case <-view.Next():
			case <-view.Abandoned():
			case <-wait.Done():
			}
		}
		stop()
	}
}
