package cluster

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/rpcclient"
	"github.com/actor-consul/consul/messages/agentrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// rpcOrHTTPCommand is a command that exists in Consul 0.x and in Consul 1.x. It uses the
// agent's RPC on port 8400, as the command line of Consul 0.x did, or its HTTP API, as
// that of Consul 1.x does.
type rpcOrHTTPCommand struct {
	cli.HTTPCommand
	rpcAddr  *string  // the value of -rpc-addr
	httpOnly []string // flags that exist for HTTP only

	// The addresses to try when neither a flag nor the environment gives one.
	rpcDefault, httpDefault string
}

// transportHelp is the last paragraph in the help of each rpcOrHTTPCommand.
const transportHelp = `
The command connects over the agent's RPC port or its HTTP API. It uses HTTP
if you pass an HTTP flag, if CONSUL_HTTP_ADDR or a token is set and
CONSUL_RPC_ADDR is not, or if no address is given and only HTTP is available.`

func newRPCOrHTTPCommand(ui cli.UI, u cli.Usage) rpcOrHTTPCommand {
	u.About += "\n" + transportHelp
	c := rpcOrHTTPCommand{HTTPCommand: cli.NewHTTPCommand(ui, u), rpcDefault: agentrpc.DefaultAddr, httpDefault: cli.DefaultHTTPAddr}
	c.Flags.VisitAll(func(f *flag.Flag) { c.onlyHTTP(f.Name) })
	c.rpcAddr = c.Flags.String("rpc-addr", "", fmt.Sprintf(
		"`ADDR` of the agent's RPC port (default $%s, or %s)", agentrpc.AddrEnv, agentrpc.DefaultAddr))
	c.ConnectionFlags = append(c.ConnectionFlags, "rpc-addr")
	return c
}

// RequestFailed extends the method of HTTPCommand with a remedy for a request that was denied over RPC.
func (c *rpcOrHTTPCommand) RequestFailed(doing string, err error) int {
	status := c.HTTPCommand.RequestFailed(doing, err)
	if errors.Is(err, rpcclient.RemoteError(wire.ErrPermissionDenied.Error())) {
		c.UI.Error("Requests to the RPC port use the agent's default token. To use your own token over HTTP, pass -token or -token-file, without -rpc-addr.")
	}
	return status
}

// onlyHTTP marks a flag that the RPC does not support: the command uses HTTP if it is given.
func (c *rpcOrHTTPCommand) onlyHTTP(flag string) { c.httpOnly = append(c.httpOnly, flag) }

// alsoRPC marks a flag of HTTPCommand that the RPC supports, too.
func (c *rpcOrHTTPCommand) alsoRPC(flag string) {
	c.httpOnly = slices.DeleteFunc(c.httpOnly, func(name string) bool { return name == flag })
}

// transport is the protocol that a command uses to reach the agent.
type transport int

const (
	viaRPC       transport = iota
	viaHTTP                // at the address from a flag, the environment or the default
	viaAvailable           // at the default addresses: see dialDefault
)

// chooseTransport returns the transport for the flags and the environment. Flags go before
// the environment. There, CONSUL_RPC_ADDR goes before CONSUL_HTTP_ADDR: only these commands
// read the first, while the second may be set for other programs.
func (c *rpcOrHTTPCommand) chooseTransport() (transport, error) {
	var httpFlag string // the first flag given that needs HTTP
	c.Flags.Visit(func(f *flag.Flag) {
		if slices.Contains(c.httpOnly, f.Name) {
			httpFlag = cmp.Or(httpFlag, f.Name)
		}
	})
	switch {
	case httpFlag != "" && *c.rpcAddr != "":
		return viaHTTP, fmt.Errorf("-rpc-addr selects RPC and -%s selects HTTP: use only one of them", httpFlag)
	case httpFlag != "":
		return viaHTTP, nil
	case *c.rpcAddr != "" || os.Getenv(agentrpc.AddrEnv) != "":
		return viaRPC, nil
	case os.Getenv(api.HTTPAddrEnvName) != "", os.Getenv(api.HTTPTokenEnvName) != "", os.Getenv(api.HTTPTokenFileEnvName) != "":
		return viaHTTP, nil // the RPC has no tokens
	default:
		return viaAvailable, nil
	}
}

// dial connects to the agent. Run must close the client. If ok is false, dial has printed
// the error, and Run must return 1.
func (c *rpcOrHTTPCommand) dial() (agent agentClient, ok bool) {
	via, err := c.chooseTransport()
	if err != nil {
		c.UsageError(err)
		return nil, false
	}
	if via == viaHTTP {
		return c.dialHTTP()
	}
	if via == viaAvailable {
		return c.dialDefault()
	}
	client, err := c.dialRPC()
	if err != nil {
		c.Failed("Error connecting to Consul agent: %s", err)
		return nil, false
	}
	return rpcAgent{client}, true
}

func (c *rpcOrHTTPCommand) dialRPC() (*rpcclient.Client, error) {
	return rpcclient.Dial(cmp.Or(*c.rpcAddr, os.Getenv(agentrpc.AddrEnv), c.rpcDefault), cli.DialTimeout)
}

// dialDefault connects to the agent at the default HTTP address, which is the agent that all other commands use. It prefers the RPC,
// but with several agents on a host the default RPC port belongs to whichever started first. That agent is used only if the default
// HTTP address is closed.
func (c *rpcOrHTTPCommand) dialDefault() (agentClient, bool) {
	client, err := rpcclient.DialAgent(c.rpcDefault, c.httpDefault, cli.DialTimeout)
	if err != nil && cli.Listens(c.httpDefault) {
		c.HTTP.Addr = c.httpDefault
		return c.dialHTTP()
	}
	if errors.Is(err, rpcclient.ErrOtherAgent) {
		client, err = rpcclient.Dial(c.rpcDefault, cli.DialTimeout)
	}
	if err != nil {
		c.Failed("Error connecting to Consul agent: %s; there is also no HTTP API at %s (-http-addr or %s)",
			err, c.httpDefault, api.HTTPAddrEnvName)
		return nil, false
	}
	return rpcAgent{client}, true
}

func (c *rpcOrHTTPCommand) dialHTTP() (agentClient, bool) {
	cfg := c.HTTP.Config()
	agent, ok := c.Connect(cfg)
	return httpAgent{agent, cfg.HttpClient}, ok
}
