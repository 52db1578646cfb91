package listener

import (
	"errors"
	"fmt"
	"os"

	"github.com/actor-consul/consul/actors/lib/util/platform"
)

// Causes has a text for each cause for which an address cannot be bound. A listener names
// its configuration keys and flags in them.
type Causes struct {
	Taken  string // another program has the port or the path
	Absent string // this machine does not have the address
	Denied string // the agent has no permission, as for ports below 1024
	Other  string // any other cause, and those above without a text
}

// Of returns the text for an error of net.Listen.
func (c Causes) Of(err error) string {
	text := ""
	switch {
	case Taken(err):
		text = c.Taken
	case errors.Is(err, platform.ErrAddrNotAvail):
		text = c.Absent
	case errors.Is(err, os.ErrPermission):
		text = c.Denied
	}
	if text == "" {
		return c.Other
	}
	return text
}

// Taken reports whether an address cannot be bound because a socket is there already.
func Taken(err error) bool { return errors.Is(err, platform.ErrAddrInUse) }

// PortCauses returns what to do for a listener whose address is set by ports.KEY and
// addresses.KEY, and whose port by a flag, too. The program that has a port is perhaps a
// rival, such as "another agent".
func PortCauses(key, flag, rival string) Causes {
	port := fmt.Sprintf("ports.%s or %s", key, flag)
	return Causes{
		Taken:  fmt.Sprintf("the port is in use by another process, perhaps %s; stop it, or choose another port with %s", rival, port),
		Absent: fmt.Sprintf("this machine does not have that address; set addresses.%s or client_addr to a local address", key),
		Denied: "ports below 1024 require privileges; choose another with " + port,
		Other:  fmt.Sprintf("set ports.%s or addresses.%[1]s to a value that is valid on this machine", key),
	}
}

// CannotListen is the error of a listener, such as "the HTTP API", that cannot bind an
// address. It ends with what to do about the cause.
func CannotListen(what, addr string, err error, todo Causes) error {
	return fmt.Errorf("%s cannot listen on %s: %w; %s", what, addr, err, todo.Of(err))
}
