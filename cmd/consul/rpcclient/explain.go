package rpcclient

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"

	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/messages/agentrpc"
)

// elsewhere tells the user how to give another address.
const elsewhere = "; check that the agent is running, or set its address with -rpc-addr or " + agentrpc.AddrEnv

// explainDial adds the cause and a remedy to an error in connecting to addr.
func explainDial(addr string, err error) error {
	var dns *net.DNSError
	var badAddr *net.AddrError
	switch {
	case errors.Is(err, platform.ErrConnRefused), errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("nothing listens at %s%s (%w)", addr, elsewhere, err)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("no permission to connect to %s: run the command as the agent's user (%w)", addr, err)
	case errors.Is(err, os.ErrDeadlineExceeded), isTimeout(err):
		return fmt.Errorf("timed out connecting to %s%s (%w)", addr, elsewhere, err)
	case errors.As(err, &badAddr):
		return fmt.Errorf("invalid address %q: use host:port, such as %s (%w)", addr, agentrpc.DefaultAddr, err)
	case errors.As(err, &dns):
		return fmt.Errorf("no such host in %q%s (%w)", addr, elsewhere, err)
	default:
		return fmt.Errorf("connect to the agent at %s: %w", addr, err)
	}
}

// explainHandshake adds the cause and a remedy to a handshake that has failed: the program
// that listens at addr may not be an agent.
func explainHandshake(addr string, err error) error {
	var refused RemoteError
	switch {
	case errors.As(err, &refused):
		return fmt.Errorf("the agent at %s rejected the handshake: %w", addr, err)
	case isTimeout(err):
		return fmt.Errorf("%s accepted the connection but did not respond in time: it is not an agent's RPC port, or the agent is stuck (%w)", addr, err)
	default:
		return fmt.Errorf(`%s is not an agent's RPC port, or the agent has too many connections; use the port that the agent shows as "RPC addr", not its HTTP port (%w)`, addr, err)
	}
}

func isTimeout(err error) bool {
	var t net.Error
	return errors.As(err, &t) && t.Timeout()
}

func isReset(err error) bool {
	return errors.Is(err, platform.ErrConnReset) || errors.Is(err, platform.ErrBrokenPipe)
}
