package config

import (
	"net"
	"net/netip"
	"os"
	"runtime"
	"strings"
	"sync"

	"github.com/hashicorp/go-sockaddr/template"

	"github.com/actor-consul/consul/cmd/consul/address"
)

// Host provides the facts about the machine that the configuration needs. Tests replace it.
type Host struct {
	// Hostname is the default of node_name. Required.
	Hostname func() (string, error)
	// Locals lists the addresses of the interfaces that are up. Required.
	Locals func() ([]address.Local, error)
	// DefaultSources lists the source addresses of the default routes. Optional.
	DefaultSources func() []netip.Addr
	// AnyInterface makes Load accept the common names of interfaces, which may exist only on another machine.
	AnyInterface bool
	// Expand evaluates a go-sockaddr template, as in `{{ GetPrivateIP }}`. Required.
	Expand func(text string) (string, error)
	// LookupIP returns an address of the host with a name, for recursors. Required.
	LookupIP func(name string) (netip.Addr, error)
	// Getenv returns the value of an environment variable, or "". Required.
	Getenv func(name string) string
	// SkipSecretFiles makes Load use a placeholder for each secret in a file, which may exist only on another machine.
	SkipSecretFiles bool
	// IgnoreTokens drops the tokens of definitions unchecked, for a command that needs only their IDs.
	IgnoreTokens bool
	// Validating makes a definition's unusable secret file a warning: the agent may run as another user, or under systemd.
	Validating bool
	// GOMAXPROCS is the number of threads that run Go code. Load warns if it is 1.
	GOMAXPROCS int
}

// ThisHost returns the Host for the machine that the program runs on.
func ThisHost() Host {
	return Host{
		Hostname:   os.Hostname,
		Locals:     sync.OnceValues(address.Locals), // a reload must see the same addresses
		Expand:     template.Parse,
		LookupIP:   lookupIP,
		Getenv:     os.Getenv,
		GOMAXPROCS: runtime.GOMAXPROCS(0),

		DefaultSources: sync.OnceValue(address.DefaultSources),
	}
}

// ValidatingHost is ThisHost for `consul validate`.
func ValidatingHost() Host {
	h := ThisHost()
	h.Validating = true
	return h
}

// AnyHost returns a Host for checking a configuration that may be for another machine. It has one address of each kind, which
// is the result of all templates and lookups as well, and all environment variables. Only a template with a mistake is an error.
func AnyHost() Host {
	ipv4, ipv6 := netip.AddrFrom4([4]byte{10, 0, 0, 1}), netip.MustParseAddr("2001:db8::1")
	return Host{
		Hostname: func() (string, error) { return "localhost", nil },
		Locals:   func() ([]address.Local, error) { return []address.Local{{Addr: ipv4}, {Addr: ipv6}}, nil },
		Expand: func(text string) (string, error) {
			_, err := template.Parse(text)
			if err != nil && strings.HasPrefix(err.Error(), "unable to parse template") { // the library has no typed errors
				return "", err
			}
			return ipv4.String(), nil
		},
		LookupIP: func(string) (netip.Addr, error) { return ipv4, nil },
		Getenv:   func(string) string { return "set" },

		AnyInterface:    true,
		SkipSecretFiles: true,
	}
}

// lookupIP returns the first address of a host, and an IPv4 address if it has one.
func lookupIP(name string) (netip.Addr, error) {
	a, err := net.ResolveIPAddr("ip", name)
	if err != nil {
		return netip.Addr{}, err
	}
	ip, _ := netip.AddrFromSlice(a.IP) // valid, since ResolveIPAddr has returned it
	return ip.Unmap().WithZone(a.Zone), nil
}
