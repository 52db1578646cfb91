package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/actor-consul/consul/cmd/consul/rpcclient"
	"github.com/actor-consul/consul/messages/agentrpc"
)

// agentClient sends requests to a running agent, over its RPC or over HTTP. It is not safe
// for concurrent use. Some options work over HTTP only; a command with such a flag uses
// HTTP (see rpcOrHTTPCommand.onlyHTTP).
type agentClient interface {
	Actors() ([]agentrpc.Actor, error)
	ActorTree() ([]agentrpc.Actor, error)
	// RestartActor returns when the actor is ready.
	RestartActor(name string) error
	// Trace calls line for each message that an actor handles. It returns nil when ctx ends.
	Trace(ctx context.Context, q agentrpc.TraceRequest, line func(string)) error
	ForceLeave(forceLeave) error
	// Join returns how many of the agents at addrs were reached. If that is more than 0 and
	// there is an error, the others were not reached.
	Join(addrs []string, wan bool) (int, error)
	// Keyring never returns a nil response. After an error, the response may say which
	// members failed, and why.
	Keyring(keyringQuery) (*agentrpc.KeyringResponse, error)
	// Leave returns when the agent has left. It calls progress for each step: over RPC as
	// the step begins and ends, over HTTP after the last step. Agents of Consul report no
	// steps.
	Leave(force bool, progress func(agentrpc.LeaveRecord)) error
	Members(membersQuery) ([]agentrpc.Member, error)
	// Monitor calls line for each log line that matches the filter. It returns nil when ctx ends.
	Monitor(ctx context.Context, level, filter string, json bool, line func(string)) error
	// Reload returns nil and no error from an agent of Consul, which sends no report.
	Reload() (*agentrpc.ReloadResponse, error)
	Stats() (map[string]map[string]string, error)
	Close() error
}

// The parameters of requests.
type (
	membersQuery struct {
		wan    bool
		filter string // over HTTP only
	}
	forceLeave struct {
		node       string
		prune, wan bool // wan, over HTTP only: act in the WAN pool and not in the LAN pool
	}
	keyringQuery struct {
		command        agentrpc.Command
		key            string // base64
		relayFactor    uint8
		token          string
		primary, local bool // over HTTP only: list the keys in use; ask only the LAN pool
	}
)

// rpcAgent is the agentClient for the RPC on port 8400.
type rpcAgent struct{ *rpcclient.Client }

var _ agentClient = rpcAgent{}

// Members implements agentClient.
func (a rpcAgent) Members(q membersQuery) ([]agentrpc.Member, error) { return a.Client.Members(q.wan) }

// Join implements agentClient. It sends one request per address, because the agent reports no error if any address responds.
func (a rpcAgent) Join(addrs []string, wan bool) (n int, err error) {
	for _, addr := range addrs {
		reached, failed := a.Client.Join([]string{addr}, wan)
		if failed != nil && len(addrs) > 1 {
			failed = fmt.Errorf("%s: %w", addr, failed)
		}
		n, err = n+reached, errors.Join(err, failed)
	}
	return n, err
}

// ForceLeave implements agentClient.
func (a rpcAgent) ForceLeave(f forceLeave) error { return a.Client.ForceLeave(f.node, f.prune) }

// Keyring implements agentClient.
func (a rpcAgent) Keyring(q keyringQuery) (*agentrpc.KeyringResponse, error) {
	return a.Client.Keyring(q.command, q.key, q.relayFactor, q.token)
}
