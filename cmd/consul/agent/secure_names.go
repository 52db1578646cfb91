package agent

import (
	"maps"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/messages/lazyregexp"
)

// containerBridge matches the default names of the bridges that have the same address on every machine.
var containerBridge = lazyregexp.New(`^((docker|podman|cni-podman|virbr)\d+|docker_gwbridge|br-[0-9a-f]{12}|nomad)$`)

// certificateNames returns the names and addresses at which clients reach the agent's TLS listeners.
func certificateNames(rt *config.Runtime) enroll.Names {
	hostname, _ := os.Hostname() // the agent also works without these names
	interfaces, _ := net.Interfaces()
	own := map[string]string{}
	for _, i := range interfaces {
		addresses, _ := i.Addrs()
		for _, a := range addresses {
			if network, ok := a.(*net.IPNet); ok && (network.IP.To4() != nil || !network.IP.IsLinkLocalUnicast()) {
				own[network.IP.String()] = i.Name
			}
		}
	}
	return namesOn(rt, hostname, own)
}

// namesOn is certificateNames for a given machine. own maps each of its addresses to the interface's name.
func namesOn(rt *config.Runtime, hostname string, own map[string]string) enroll.Names {
	names, listeners := enroll.Names{Configured: rt.AgentCA.CertNames}, slices.Concat(rt.HTTPSListeners, rt.GRPCTLSListeners)
	if !rt.Server && len(listeners) == 0 {
		return names
	}
	short, _, _ := strings.Cut(hostname, ".")
	names.Detected = []string{rt.AdvertiseAddr, rt.AdvertiseAddrWAN, hostname, short}
	for _, domain := range []string{rt.Domain, rt.AltDomain} {
		if rt.Server && domain != "" {
			names.Detected = append(names.Detected, enroll.ServicePrefix+domain, enroll.ServicePrefix+rt.Datacenter+"."+domain)
		}
	}
	addresses := []string{rt.BindAddr, "::1"}
	for _, l := range listeners {
		host, _, _ := net.SplitHostPort(l.Address) // a unix socket has none
		if addresses = append(addresses, host); net.ParseIP(host).IsUnspecified() {
			addresses = append(addresses, slices.Sorted(maps.Keys(own))...)
		}
	}
	for _, address := range addresses {
		if address == "::1" || net.ParseIP(address).IsLinkLocalUnicast() || containerBridge().MatchString(own[address]) {
			names.HostLocal = append(names.HostLocal, address)
		} else {
			names.Detected = append(names.Detected, address)
		}
	}
	return names
}
