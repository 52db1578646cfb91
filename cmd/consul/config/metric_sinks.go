package config

import (
	"net"
	"strings"
)

// metricSinks warns about the addresses of metrics servers that can never work. As in Consul, they do not prevent a start.
func (r *resolver) metricSinks() {
	t := r.Telemetry
	for _, sink := range []struct {
		key, address, forms string
		valid               func(string) bool
	}{
		{"telemetry.statsite_address", t.StatsiteAddress, "host:port", isHostPort},
		{"telemetry.statsd_address", t.StatsdAddress, "host:port", isHostPort},
		{"telemetry.dogstatsd_addr", t.DogstatsdAddr, "host:port or unix:///path", isDogstatsdAddress},
	} {
		if sink.address != "" && !sink.valid(sink.address) {
			r.warn(sink.key, "%s is %q, so no metrics can be sent there; it must be %s", sink.key, sink.address, sink.forms)
		}
	}
}

func isHostPort(address string) bool {
	host, service, err := net.SplitHostPort(address)
	if err != nil || strings.ContainsAny(host, "/ ") {
		return false
	}
	port, err := net.LookupPort("ip", service)
	return err == nil && port != 0
}

// isDogstatsdAddress also accepts a socket, a Windows pipe, and a host without a port.
func isDogstatsdAddress(address string) bool {
	for _, prefix := range []string{"unix://", `\\.\pipe\`} {
		if path, ok := strings.CutPrefix(address, prefix); ok {
			return path != ""
		}
	}
	return isHostPort(address) || !strings.ContainsAny(address, ":/ ")
}
