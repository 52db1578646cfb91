package routing

import (
	"fmt"
	"net"
	"os/exec"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// setUpNetwork redirects the connections to virtual IPs to the transparent proxies. The client's address selects the proxy.
func setUpNetwork(t *testing.T, planes []plane) {
	interfaces, err := net.Interfaces()
	agenttest.Check(t, err)
	for _, i := range interfaces {
		if i.Flags&net.FlagUp != 0 {
			t.Fatalf("%s is up. The test changes routes and firewall rules, so it needs a new network namespace: use make routing", i.Name)
		}
	}
	commands := []string{"ip link set lo up", "ip route add 240.0.0.0/4 dev lo src 127.0.0.1"}
	for _, p := range planes {
		commands = append(commands,
			fmt.Sprintf("iptables -t nat -A OUTPUT -p tcp -s %s -d 240.0.0.0/4 -j REDIRECT --to-ports %d", p.clients(), p.outboundPort()))
	}
	// If a proxy does not know a virtual IP, it passes the connection through. A closed port makes that fail instead of hang.
	commands = append(commands, "iptables -t nat -A OUTPUT -p tcp -d 240.0.0.0/4 -j REDIRECT --to-ports 1")
	for _, command := range commands {
		args := strings.Fields(command)
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", command, err, out)
		}
	}
}
