package listener

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/user"
	"runtime"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/messages"
)

// unixScheme begins an address that is the path of a unix socket.
const unixScheme = "unix://"

// UnixPath returns the path in an address such as unix:///run/consul.sock; false: it is
// another kind of address.
func UnixPath(address string) (path string, ok bool) { return strings.CutPrefix(address, unixScheme) }

// SocketFile has the owner and the permissions of the files of unix sockets (unix_sockets).
type SocketFile = messages.SocketFile

// Listen binds an address of any kind.
func Listen(l messages.Listener, f SocketFile) (net.Listener, error) {
	if l.Network == "unix" {
		return ListenUnix(l.Address, f)
	}
	return net.Listen(l.Network, l.Address)
}

// ListenUnix binds a unix socket. Closing the listener removes its file. The file of an
// agent that was killed is still there; it is replaced if no program listens at it. A file
// that is no socket is left alone.
func ListenUnix(path string, f SocketFile) (net.Listener, error) {
	ln, err := net.Listen("unix", path)
	if Taken(err) && removeUnused(path) {
		ln, err = net.Listen("unix", path)
	}
	if err != nil {
		return nil, err
	}
	if err := setOwner(path, f); err != nil {
		_ = ln.Close()
		return nil, err
	}
	return ln, nil
}

// removeUnused removes the file of a socket at which no program listens.
func removeUnused(path string) bool {
	info, err := os.Lstat(path)
	if err != nil || info.Mode().Type() != fs.ModeSocket {
		return false
	}
	conn, err := net.Dial("unix", path)
	if err == nil {
		_ = conn.Close()
		return false
	}
	return errors.Is(err, platform.ErrConnRefused) && os.Remove(path) == nil
}

// setOwner sets the owner and the permissions of a file (unix_sockets).
func setOwner(path string, f SocketFile) error {
	uid, err := number(f.User, "user", func(name string) (string, error) {
		u, err := user.Lookup(name)
		if err != nil {
			return "", err
		}
		return u.Uid, nil
	})
	if err != nil {
		return err
	}
	gid, err := number(f.Group, "group", func(name string) (string, error) {
		g, err := user.LookupGroup(name)
		if err != nil {
			return "", err
		}
		return g.Gid, nil
	})
	if err != nil {
		return err
	}
	if uid >= 0 || gid >= 0 {
		if err := os.Chown(path, uid, gid); err != nil {
			return fmt.Errorf("unix_sockets: %w", err)
		}
	}
	if f.Mode == "" {
		return nil
	}
	mode, err := strconv.ParseUint(f.Mode, 8, 9)
	if err != nil {
		return fmt.Errorf("invalid unix_sockets.mode %q: use octal permissions, such as 0770", f.Mode)
	}
	return os.Chmod(path, fs.FileMode(mode))
}

// number returns the number of a user or a group; -1 where none is given.
func number(name, what string, lookUp func(string) (string, error)) (int, error) {
	if name == "" {
		return -1, nil
	}
	if n, err := strconv.Atoi(name); err == nil && n >= 0 {
		return n, nil
	}
	if runtime.GOOS == "windows" {
		return -1, fmt.Errorf("unix_sockets.%s cannot be set on Windows; remove it, and restrict access to the socket's directory", what)
	}
	text, err := lookUp(name)
	if err != nil {
		return -1, fmt.Errorf("unix_sockets.%s: %w", what, err)
	}
	return strconv.Atoi(text)
}
