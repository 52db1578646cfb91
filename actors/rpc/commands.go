package rpc

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/agentrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// errJoinWANNotServer has Consul's text.
var errJoinWANNotServer = errors.New("Must be a server to join WAN cluster")

// commands executes the commands. Its methods run on the goroutines of connections. They read the
// published views and send requests to other actors.
type commands struct{ cfg Config }

func (c commands) membersLAN(context.Context, noBody) (agentrpc.MembersResponse, error) {
	view := c.cfg.LANView.Load()
	if view == nil {
		return agentrpc.MembersResponse{}, messages.ErrUnavailable
	}
	return c.cfg.readableMembers(membersResponse(view)), nil
}

// membersWAN returns an empty list where there is no WAN pool, as Consul does.
func (c commands) membersWAN(context.Context, noBody) (agentrpc.MembersResponse, error) {
	view := c.wanView()
	if view == nil {
		view = &messages.PoolView{}
	}
	return c.cfg.readableMembers(membersResponse(view)), nil
}

func (c commands) wanView() *messages.PoolView {
	if c.cfg.WANView == nil {
		return nil
	}
	return c.cfg.WANView.Load()
}

func (c commands) join(ctx context.Context, q agentrpc.JoinRequest) (agentrpc.JoinResponse, error) {
	pool := c.cfg.LAN
	if q.WAN {
		switch pool = c.cfg.WAN; {
		case !c.cfg.Server:
			return agentrpc.JoinResponse{}, errJoinWANNotServer
		case !pool.Exists():
			return agentrpc.JoinResponse{}, messages.ErrNoWANPool
		}
	}
	n, err := ask.Do(ctx, pool, &messages.JoinPool{Addresses: q.Existing})
	return agentrpc.JoinResponse{Num: int32(n)}, err
}

// forceLeave sends the command to each pool that has the member.
func (c commands) forceLeave(ctx context.Context, q agentrpc.ForceLeaveRequest) (noBody, error) {
	lan, wan := messages.ForceLeaves(q.Node, c.cfg.Datacenter, c.cfg.LANView.Load(), c.wanView())
	lan.Prune, wan.Prune = q.Prune, q.Prune
	if lan.Node != "" {
		if _, err := ask.Do(ctx, c.cfg.LAN, lan); err != nil {
			return noBody{}, err
		}
	}
	if wan.Node != "" {
		if _, err := ask.Do(ctx, c.cfg.WAN, wan); err != nil {
			return noBody{}, err
		}
	}
	return noBody{}, nil
}

func (c commands) stats(ctx context.Context, _ noBody) (map[string]map[string]string, error) {
	return c.cfg.Stats(ctx), nil
}

func (c commands) reload(ctx context.Context, _ noBody) (noBody, error) {
	_, err := ask.Do(ctx, c.cfg.Supervisor, &messages.Reload{})
	return noBody{}, err
}

func (c commands) reloadReport(ctx context.Context, _ noBody) (agentrpc.ReloadResponse, error) {
	report, err := ask.Do(ctx, c.cfg.Supervisor, &messages.Reload{})
	return reloadResponse(report), err
}

func (c commands) actors(ctx context.Context, _ noBody) (agentrpc.ActorsResponse, error) {
	tree, err := ask.Do(ctx, c.cfg.Supervisor, &messages.ListActors{})
	return actorsResponse(tree), err
}

func (c commands) actorTree(ctx context.Context, _ noBody) (agentrpc.ActorsResponse, error) {
	tree, err := ask.Do(ctx, c.cfg.Supervisor, &messages.ListActors{Tree: true, ChildNames: c.readsChildNames()})
	return actorsResponse(tree), err
}

func (c commands) readsChildNames() bool {
	return acl.ReadsRegistrations(c.cfg.Invoker.As(c.cfg.caller()).Rights(), c.cfg.NodeName)
}

// restartActor outlasts its connection, so that the audit log has the result of a restart of this listener.
func (c commands) restartActor(from string) func(context.Context, agentrpc.RestartRequest) (noBody, error) {
	return func(ctx context.Context, q agentrpc.RestartRequest) (noBody, error) {
		record := &messages.RecordRequest{Received: time.Now(), Method: "RPC", From: from, Status: http.StatusOK}
		record.URL = fmt.Sprintf("%s%.64s", routes[agentrpc.ActorRestart].path, url.PathEscape(q.Name))
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), remoteTimeout)
		defer cancel()
		_, err := ask.Do(ctx, c.cfg.Supervisor, &messages.RestartActor{Name: q.Name, By: "RPC request from " + from})
		if err != nil {
			record.Status = http.StatusConflict
		}
		c.cfg.Audit.Tell(record)
		return noBody{}, err
	}
}

// keyring returns the command that changes or lists the gossip keys in all datacenters. A client
// agent has a server do that. The errors
// of a pool are part of the answer.
func (c commands) keyring(verb messages.KeyringVerb) func(context.Context, agentrpc.KeyringRequest) (agentrpc.KeyringResponse, error) {
	return func(ctx context.Context, q agentrpc.KeyringRequest) (agentrpc.KeyringResponse, error) {
		var replies wire.KeyringResponses
		args := &wire.KeyringRequest{Operation: string(verb), Key: q.Key, RelayFactor: q.RelayFactor}
		err := dispatch.Do(ctx, c.cfg.Invoker.As(c.cfg.caller()), dispatch.KeyringOperation, args, &replies)
		return keyringResponse(replies.Responses), err
	}
}
