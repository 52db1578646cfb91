package agent

import (
	"fmt"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/messages"
)

func TestCertificateNames(t *testing.T) {
	own := map[string]string{"10.0.0.1": "eth0", "192.0.2.1": "br-ex", "172.17.0.1": "docker0", "169.254.1.1": "dummy0"}
	for _, tt := range []struct {
		server       bool
		listen, want string
	}{
		{false, "", "[] []"},
		{false, "172.17.0.1:8501", "[10.0.0.1 10.0.0.1 host.example host 10.0.0.1] [::1 172.17.0.1]"},
		{false, "0.0.0.0:8501", "[10.0.0.1 10.0.0.1 host.example host 10.0.0.1 0.0.0.0 10.0.0.1 192.0.2.1] [::1 169.254.1.1 172.17.0.1]"},
		{true, "", "[10.0.0.1 10.0.0.1 host.example host consul.service.consul. consul.service.dc1.consul. 10.0.0.1] [::1]"},
	} {
		rt := new(config.Runtime)
		rt.Server, rt.Datacenter, rt.Domain = tt.server, "dc1", "consul."
		rt.BindAddr, rt.AdvertiseAddr, rt.AdvertiseAddrWAN = "10.0.0.1", "10.0.0.1", "10.0.0.1"
		if tt.listen != "" {
			rt.HTTPSListeners = []messages.Listener{{Address: tt.listen}}
		}
		if names := namesOn(rt, "host.example", own); fmt.Sprint(names.Detected, names.HostLocal) != tt.want {
			t.Errorf("server %t on %q: got %v, want %s", tt.server, tt.listen, names, tt.want)
		}
	}
}
