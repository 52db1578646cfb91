package embedded

import (
	"crypto/rand"
	"flag"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/actor-consul/consul/cmd/consul/config"
)

// completeFlags adds -dev, and a node name and free ports wherever the arguments and their configuration files set none.
func completeFlags(args []string) (*config.FlagValues, error) {
	flags, err := parse(args)
	if err != nil {
		return nil, err
	}
	rt, _, err := config.Load(config.Args{Flags: flags, Host: config.ThisHost()})
	if err != nil {
		return nil, err
	}
	args = slices.Clone(args)
	if !rt.SetByUser("node_name") {
		args = append(args, "-node", "embedded-"+strings.ToLower(rand.Text()[:8]))
	}
	for _, port := range defaultPorts(rt) {
		free, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, fmt.Errorf("find a free port: %w", err)
		}
		defer free.Close() // only at the end, so that the ports differ
		args = append(args, "-hcl", fmt.Sprintf("ports { %s = %d }", port, free.Addr().(*net.TCPAddr).Port))
	}
	if !rt.SetByUser("ports.rpc") {
		args = append(args, "-hcl", "ports { rpc = -1 }") // a chosen number would exempt this port from the restrictions in http_config
	}
	return parse(args)
}

// defaultPorts returns the ports that the agent would open with their default numbers.
func defaultPorts(rt *config.Runtime) []string {
	ports := []string{"server", "serf_lan", "serf_wan", "dns", "http", "grpc"}
	if len(rt.GRPCTLSListeners) > 0 {
		ports = append(ports, "grpc_tls")
	}
	return slices.DeleteFunc(ports, func(port string) bool { return rt.SetByUser("ports." + port) })
}

func parse(args []string) (*config.FlagValues, error) {
	set := flag.NewFlagSet("agent", flag.ContinueOnError)
	set.SetOutput(io.Discard)
	flags := config.Flags(set)
	return flags, set.Parse(append([]string{"-dev"}, args...))
}
