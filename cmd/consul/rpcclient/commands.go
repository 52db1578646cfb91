package rpcclient

import (
	"errors"

	"github.com/actor-consul/consul/messages/agentrpc"
)

// Members returns the members of the LAN pool, or of the WAN pool, in the agent's order.
func (c *Client) Members(wan bool) ([]agentrpc.Member, error) {
	cmd := agentrpc.MembersLAN
	if wan {
		cmd = agentrpc.MembersWAN
	}
	var out agentrpc.MembersResponse
	err := c.call(cmd, nil, &out)
	return out.Members, err
}

// Join makes the agent join the agents at addrs (host or host:port). It returns how many of
// them were reached.
func (c *Client) Join(addrs []string, wan bool) (int, error) {
	var out agentrpc.JoinResponse
	err := c.call(agentrpc.Join, &agentrpc.JoinRequest{Existing: addrs, WAN: wan}, &out)
	return int(out.Num), err
}

// ForceLeave moves a failed member to the state "left" and, with prune, removes it from the
// list of members. Agents of Consul ignore prune.
func (c *Client) ForceLeave(node string, prune bool) error {
	return c.call(agentrpc.ForceLeave, &agentrpc.ForceLeaveRequest{Node: node, Prune: prune}, nil)
}

// Stats returns the statistics for `consul info`, by group and name.
func (c *Client) Stats() (map[string]map[string]string, error) {
	var out map[string]map[string]string
	err := c.call(agentrpc.Stats, nil, &out)
	return out, err
}

// Actors returns the agent's actors in start order. Agents of Consul have none: the error is
// then ErrUnsupported.
func (c *Client) Actors() ([]agentrpc.Actor, error) {
	var out agentrpc.ActorsResponse
	err := c.call(agentrpc.Actors, nil, &out)
	return out.Actors, err
}

// ActorTree is Actors with the supervisor, child actors, and what each is doing.
func (c *Client) ActorTree() ([]agentrpc.Actor, error) {
	var out agentrpc.ActorsResponse
	err := c.call(agentrpc.ActorTree, nil, &out)
	return out.Actors, err
}

// RestartActor restarts an actor, and returns when it is ready.
func (c *Client) RestartActor(name string) error {
	return c.call(agentrpc.ActorRestart, &agentrpc.RestartRequest{Name: name}, nil)
}

// Reload makes the agent reload its configuration, and returns a report about the changed
// keys. An agent of Consul sends no report, and answers before the reload has ended: the
// report is then nil.
func (c *Client) Reload() (*agentrpc.ReloadResponse, error) {
	var out agentrpc.ReloadResponse
	err := c.call(agentrpc.ReloadReport, nil, &out)
	if errors.Is(err, ErrUnsupported) {
		return nil, c.fallback(agentrpc.Reload)
	}
	if err != nil {
		return nil, err
	}
	return &out, nil
}

// Keyring changes or lists the gossip keys of all members: cmd is InstallKey, UseKey,
// RemoveKey or ListKeys; key is in base64, and empty for ListKeys. After an error, the
// response may still say which members failed, and why.
func (c *Client) Keyring(cmd agentrpc.Command, key string, relayFactor uint8, token string) (*agentrpc.KeyringResponse, error) {
	var out agentrpc.KeyringResponse
	err := c.callWithToken(cmd, token, &agentrpc.KeyringRequest{Key: key, RelayFactor: relayFactor}, &out)
	return &out, err
}

// fallback sends a request that agents of Consul support, in place of one that was not
// supported. It needs a new connection: the agent closes the old one after an unsupported
// request. Neither request nor answer has a body.
func (c *Client) fallback(cmd agentrpc.Command) error {
	_ = c.conn.Close()
	if err := c.connect(); err != nil {
		return err
	}
	return c.call(cmd, nil, nil)
}
