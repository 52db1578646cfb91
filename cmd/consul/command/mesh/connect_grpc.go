package mesh

import (
	"cmp"
	"crypto/x509"
	"flag"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/cmd/consul/envoy"
	"github.com/actor-consul/consul/messages/wire"
)

// The ports on which agents serve gRPC by convention.
const defaultGRPCPort, defaultGRPCTLSPort = 8502, 8503

// grpcFlags say where Envoy reaches the agent.
type grpcFlags struct {
	addr, caFile, caPath string
	names                []string // the built-in proxy accepts a certificate for one of these, or for the IP address
}

func (g *grpcFlags) add(f *flag.FlagSet) {
	f.StringVar(&g.addr, "grpc-addr", "", fmt.Sprintf(
		"`ADDR` of the agent's gRPC port: host:port, a URL, or unix://PATH (default $%s, or the address that the agent reports)", api.GRPCAddrEnvName))
	f.StringVar(&g.caFile, "grpc-ca-file", "", "`FILE` with the CA certificates to trust for gRPC (default $"+api.GRPCCAFileEnvName+")")
	f.StringVar(&g.caPath, "grpc-ca-path", "", "trust the CA certificates in the directory `DIR` for gRPC (default $"+api.GRPCCAPathEnvName+")")
}

// find returns the agent's gRPC address. Without a CA for gRPC, the proxy trusts the HTTP client's CA. With TLS, it stores the
// location of the CAs and the expected names in g.
func (g *grpcFlags) find(agent *api.Client, http *api.Config, warn func(string)) (at envoy.Agent, err error) {
	caFile, caPath := cmp.Or(g.caFile, os.Getenv(api.GRPCCAFileEnvName)), cmp.Or(g.caPath, os.Getenv(api.GRPCCAPathEnvName))
	own := caFile != "" || caPath != ""
	if !own {
		caFile, caPath = http.TLSConfig.CAFile, http.TLSConfig.CAPath
	}
	addr := cmp.Or(g.addr, os.Getenv(api.GRPCAddrEnvName))
	if addr == "" {
		host := agentHost(http.Address)
		addr, err = discoverGRPC(agent, host, caFile != "" || caPath != "")
		if wire.Matches(err, wire.ErrPermissionDenied) {
			addr = guessGRPC(host, own)
			warn(fmt.Sprintf("The token lacks agent:read, so the agent's gRPC port cannot be looked up. Defaulting to %s. "+
				"If that is wrong, pass -grpc-addr, and -grpc-ca-file for a port with TLS.", addr))
		} else if err != nil {
			return at, err
		}
	}
	scheme, rest, isURL := strings.Cut(addr, "://")
	if !isURL {
		scheme, rest = "http", addr
	}
	switch strings.ToLower(scheme) {
	case "unix":
		at.Socket, at.TLS = rest, own
	case "http", "https":
		at.TLS = strings.EqualFold(scheme, "https")
		if at.Address, err = resolve("the gRPC address", strings.TrimSuffix(rest, "/")); err != nil {
			return at, err
		}
	default:
		return at, fmt.Errorf("invalid gRPC address %q: use host:port, http://, https:// or unix://", addr)
	}
	if !at.TLS {
		return at, nil
	}
	host, _, _ := net.SplitHostPort(strings.TrimSuffix(rest, "/")) // a unix socket has none
	g.caFile, g.caPath, g.names = caFile, caPath, []string{(&url.URL{Host: http.TLSConfig.Address}).Hostname(), host}
	if at.CAs, err = readCAs(caFile, caPath); err == nil && at.CAs == "" {
		err = fmt.Errorf("the agent's gRPC port, %s, uses TLS: pass its CA certificate with -grpc-ca-file or %s. "+
			"To connect without TLS, set ports.grpc = %d in the agent's configuration", addr, api.GRPCCAFileEnvName, defaultGRPCPort)
	}
	return at, err
}

// agentHost returns the host in the agent's HTTP address.
func agentHost(httpAddr string) string {
	if info, err := os.Stat(httpAddr); err == nil && info.Mode().Type() == os.ModeSocket { // the client has removed unix://
		return "localhost"
	}
	if !strings.Contains(httpAddr, "://") {
		httpAddr = "http://" + httpAddr
	}
	u, err := url.Parse(httpAddr)
	if err != nil || u.Scheme == "unix" {
		return "localhost"
	}
	return cmp.Or(u.Hostname(), "localhost")
}

// guessGRPC returns the conventional gRPC address, for a token that may not read the agent's configuration.
func guessGRPC(host string, useTLS bool) string {
	if useTLS {
		return "https://" + net.JoinHostPort(host, strconv.Itoa(defaultGRPCTLSPort))
	}
	return net.JoinHostPort(host, strconv.Itoa(defaultGRPCPort))
}

// discoverGRPC queries the agent at host for its gRPC address. It prefers the TLS port if preferTLS is set.
func discoverGRPC(agent *api.Client, host string, preferTLS bool) (string, error) {
	var has struct {
		XDS         struct{ Ports struct{ Plaintext, TLS int } }
		DebugConfig struct{ GRPCAddrs, GRPCTLSAddrs []string }
	}
	if _, err := agent.Raw().Query("/v1/agent/self", &has, nil); err != nil {
		return "", fmt.Errorf("Error looking up xDS port: %w", err)
	}
	switch p := has.XDS.Ports; {
	case p.TLS > 0 && (preferTLS || p.Plaintext <= 0):
		return "https://" + net.JoinHostPort(grpcHost(host, has.DebugConfig.GRPCTLSAddrs), strconv.Itoa(p.TLS)), nil
	case p.Plaintext > 0:
		return net.JoinHostPort(grpcHost(host, has.DebugConfig.GRPCAddrs), strconv.Itoa(p.Plaintext)), nil
	}
	return "", fmt.Errorf("the agent has no gRPC port, which proxies need to get their configuration: set ports.grpc = %d in its configuration, "+
		"or point -grpc-addr at another agent", defaultGRPCPort)
}

// grpcHost returns httpHost, unless the agent binds its gRPC port only to other addresses. It then returns the first of those.
func grpcHost(httpHost string, bound []string) string {
	first := ""
	for _, addr := range bound {
		host, _, err := net.SplitHostPort(strings.TrimPrefix(addr, "tcp://"))
		if err != nil {
			continue // a Unix socket
		}
		switch everywhere := net.ParseIP(host).IsUnspecified(); {
		case everywhere && isOwnAddress(httpHost):
			return "localhost" // the only address that every agent certificate covers
		case everywhere || host == httpHost:
			return httpHost
		}
		first = cmp.Or(first, host)
	}
	return cmp.Or(first, httpHost)
}

// isOwnAddress reports whether host is an IP address of one of this machine's interfaces.
func isOwnAddress(host string) bool {
	all, _ := net.InterfaceAddrs()
	return slices.ContainsFunc(all, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(net.ParseIP(host))
	})
}

// resolve parses host:port. Envoy needs an IP address.
func resolve(what, addr string) (a envoy.Address, err error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return a, fmt.Errorf("%s is %q, which is not host:port", what, addr)
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return a, fmt.Errorf("%s is %q, which has no port number", what, addr)
	}
	ip, err := net.ResolveIPAddr("ip", host)
	if err != nil {
		return a, fmt.Errorf("invalid %s %q: %w", what, addr, err)
	}
	if ip.IP == nil { // as in ":19000"
		ip.IP = net.IPv4(127, 0, 0, 1)
	}
	return envoy.Address{IP: ip.String(), Port: int(n)}, nil
}

// readCAs returns the certificates of a file, or of all files in a folder.
func readCAs(file, dir string) (string, error) {
	files := []string{file}
	if file == "" {
		files = nil
	}
	if file == "" && dir != "" {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return "", err
		}
		for _, e := range entries {
			if path := filepath.Join(dir, e.Name()); isFile(path) {
				files = append(files, path)
			}
		}
	}
	var all strings.Builder
	for _, name := range files {
		text, err := textfile.ReadCredential(name)
		if err != nil {
			return "", err
		}
		if !x509.NewCertPool().AppendCertsFromPEM(text) {
			return "", fmt.Errorf("%s contains no PEM certificate", name)
		}
		all.WriteString(strings.TrimRight(string(text), "\n") + "\n")
	}
	return all.String(), nil
}

func isFile(path string) bool {
	info, err := os.Stat(path) // follows links, which folders with certificates are full of
	return err == nil && info.Mode().IsRegular()
}

// warnUnreachable says if nothing listens where Envoy will ask for its configuration.
func (c *connectEnvoyCommand) warnUnreachable(at envoy.Agent) {
	network, addr := "tcp", net.JoinHostPort(at.IP, strconv.Itoa(at.Port))
	if at.Socket != "" {
		network, addr = "unix", at.Socket
	}
	conn, err := net.DialTimeout(network, addr, 3*time.Second)
	if err != nil {
		remedy := "Check ports.grpc in the agent's configuration. For a port with TLS, pass -grpc-ca-file."
		if at.TLS {
			remedy = "Check ports.grpc_tls in the agent's configuration."
		}
		c.UI.Warn(fmt.Sprintf("The proxy will wait for its configuration: the agent's gRPC port is unreachable (%s). %s", err, remedy))
		return
	}
	_ = conn.Close() // nothing has been written
}
