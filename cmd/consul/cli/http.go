package cli

import (
	"cmp"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/messages/agentrpc"
	"github.com/actor-consul/consul/messages/identity"
)

// HTTPCommand is a command that uses the HTTP API of a running agent, through the
// official Consul client. Where a flag is not given, the client reads the environment
// variable for it:
// https://developer.hashicorp.com/consul/commands#environment-variables.
type HTTPCommand struct {
	Base
	HTTP *HTTPFlags

	KeyIsPrefix    bool // the request changes all keys below a prefix, so a rule for one key would not allow it
	sendsJoinToken bool // in place of an ACL token
}

// HTTPFlags has the values of the flags that each HTTPCommand has, and of those that
// DatacenterFlag and staleFlag add.
type HTTPFlags struct {
	Addr, Token, TokenFile                           string
	CAFile, CAPath, ClientCert, ClientKey, TLSServer string

	Datacenter string
	Stale      bool
}

// NewHTTPCommand returns a command with the connection flags.
func NewHTTPCommand(ui UI, u Usage) HTTPCommand {
	c := HTTPCommand{Base: NewBase(ui, u), HTTP: &HTTPFlags{}}
	c.FlagHint = HTTPFlagHint
	f := c.HTTP
	c.Flags.StringVar(&f.Addr, "http-addr", "", fmt.Sprintf(
		"`ADDR` of the agent's HTTP API: host:port, a URL, or unix://PATH (default $%s, or %s)",
		api.HTTPAddrEnvName, DefaultHTTPAddr))
	c.Flags.StringVar(&f.Token, "token", "", "ACL `TOKEN` to send with requests (default $"+api.HTTPTokenEnvName+")")
	c.Flags.StringVar(&f.TokenFile, "token-file", "", "read the ACL token from `FILE` (default $"+api.HTTPTokenFileEnvName+")")
	c.Flags.StringVar(&f.CAFile, "ca-file", "", "`FILE` with the CA certificates to trust for HTTPS (default $"+api.HTTPCAFile+")")
	c.Flags.StringVar(&f.CAPath, "ca-path", "", "trust the CA certificates in the directory `DIR` (default $"+api.HTTPCAPath+")")
	c.Flags.StringVar(&f.ClientCert, "client-cert", "", "client certificate `FILE` for HTTPS (default $"+api.HTTPClientCert+")")
	c.Flags.StringVar(&f.ClientKey, "client-key", "", "private key `FILE` of the client certificate (default $"+api.HTTPClientKey+")")
	c.Flags.StringVar(&f.TLSServer, "tls-server-name", "", "server `NAME` to expect in the agent's certificate (default $"+api.HTTPTLSServerName+")")
	c.Flags.VisitAll(func(f *flag.Flag) { c.ConnectionFlags = append(c.ConnectionFlags, f.Name) })
	return c
}

// DefaultHTTPAddr is the address where an agent serves HTTP by default.
const DefaultHTTPAddr = "127.0.0.1:8500"

// DatacenterFlag adds -datacenter, for commands that the servers execute.
func (c *HTTPCommand) DatacenterFlag() {
	c.Flags.StringVar(&c.HTTP.Datacenter, "datacenter", "", "`NAME` of the datacenter to query (default the agent's datacenter)")
	c.ConnectionFlags = append(c.ConnectionFlags, "datacenter")
}

// staleFlag adds -stale, for commands that a follower can answer without the leader.
func (c *HTTPCommand) staleFlag() {
	c.Flags.BoolVar(&c.HTTP.Stale, "stale", false, "let any server respond, even without a leader; the result may be out of date")
	c.ConnectionFlags = append(c.ConnectionFlags, "stale")
}

// Client returns a client for the agent. If ok is false, it has printed the error, and Run
// must return 1.
func (c *HTTPCommand) Client() (agent *api.Client, ok bool) {
	return c.Connect(c.HTTP.Config())
}

// Connect is like client, with the given configuration. It stores the http.Client that the
// client uses in cfg.HttpClient.
func (c *HTTPCommand) Connect(cfg *api.Config) (agent *api.Client, ok bool) {
	agent, err := NewClient(cfg)
	c.sendsJoinToken = enroll.ContainsToken(cfg.Token)
	if err != nil {
		c.Failed("Error connecting to Consul agent: %s", err)
		return nil, false
	}
	cfg.HttpClient.Transport = &NoticingTransport{Next: cfg.HttpClient.Transport, UI: c.UI, PrintsKeys: c.Name == "kv get"}
	return agent, true
}

// NewClient is NewAPIClient, but rejects a foreign namespace or partition in the environment, which gRPC calls and Envoy bootstrap files
// would otherwise drop.
func NewClient(cfg *api.Config) (*api.Client, error) {
	agent, err := NewAPIClient(cfg)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(identity.Namespace.CheckIncludes(cfg.Namespace), identity.Partition.CheckIncludes(cfg.Partition)); err != nil {
		return nil, fmt.Errorf("%w; unset %s and %s", err, api.HTTPNamespaceEnvName, api.HTTPPartitionEnvName)
	}
	return agent, nil
}

// ParseAndConnect reads the command line as parse does, and returns a client as well.
func (c *HTTPCommand) ParseAndConnect(args []string, least, most int) (agent *api.Client, operands []string, ok bool) {
	if operands, ok = c.Parse(args, least, most); !ok {
		return nil, nil, false
	}
	agent, ok = c.Client()
	return agent, operands, ok
}

// Query returns the options for a read request.
func (c *HTTPCommand) Query() *api.QueryOptions { return &api.QueryOptions{AllowStale: c.HTTP.Stale} }

// RequestFailed prints the error of a request: the agent has refused it, or could not be
// reached. doing completes the sentence "Error ...", such as "listing nodes". It returns
// the exit status for Run.
func (c *HTTPCommand) RequestFailed(doing string, err error) int {
	return c.Failed("Error %s: %s", doing, c.HTTP.Explain(err))
}

// Failed is like that of command, for errors that may have text from an agent. If the agent has refused
// the request, a second line says what to do about it.
func (c *HTTPCommand) Failed(format string, args ...any) int {
	status := c.Base.Failed("%s", PrintableLines(fmt.Sprintf(format, args...)))
	for _, arg := range args {
		var refused api.StatusError
		if err, ok := arg.(error); ok && errors.As(err, &refused) {
			advice := refusalAdvice(refused, c.KeyIsPrefix)
			if c.sendsJoinToken && refused.Code == http.StatusForbidden {
				advice = "This is a join token, which is only for `consul agent -join-token-file`. Pass an ACL token, such as the one in management.token."
			}
			if advice != "" {
				c.UI.Error(Printable(advice))
			}
		}
	}
	return status
}

// ServerFlags adds -datacenter and -stale. Consul has both also for commands that only write, where
// -stale has no effect: scripts pass the same flags to all commands.
func (c *HTTPCommand) ServerFlags() {
	c.DatacenterFlag()
	c.staleFlag()
}

// Config returns the configuration for the client: the environment's, overridden by flags.
func (f *HTTPFlags) Config() *api.Config {
	cfg := api.DefaultConfig()
	if os.Getenv(api.HTTPAddrEnvName) == "" {
		cfg.Address = DefaultHTTPAddr
	}
	for flag, value := range map[*string]*string{
		&f.Addr: &cfg.Address, &f.Token: &cfg.Token, &f.TokenFile: &cfg.TokenFile,
		&f.CAFile: &cfg.TLSConfig.CAFile, &f.CAPath: &cfg.TLSConfig.CAPath,
		&f.ClientCert: &cfg.TLSConfig.CertFile, &f.ClientKey: &cfg.TLSConfig.KeyFile,
		&f.TLSServer: &cfg.TLSConfig.Address, &f.Datacenter: &cfg.Datacenter,
	} {
		*value = cmp.Or(*flag, *value)
	}
	if f.Token != "" && f.TokenFile == "" {
		cfg.TokenFile = "" // -token overrides the file that the environment names
	}
	cfg.Address = ClientAddress(cfg.Address)
	return cfg
}

// UnixScheme is the beginning of an address that is a unix socket.
const UnixScheme = "unix://"

// ClientAddress puts an address as people type it into the form that the official client needs.
// The client appends the paths of requests to it: after a slash at the end, the agent would be
// asked for //v1/kv, which does not exist. It looks for a path in URLs only.
func ClientAddress(addr string) string {
	addr = strings.TrimSpace(addr)
	if strings.HasPrefix(addr, "/") {
		return UnixScheme + addr
	}
	scheme, rest, isURL := strings.Cut(addr, "://")
	scheme = strings.ToLower(scheme) + "://"
	if scheme == UnixScheme {
		return scheme + rest
	}
	if !isURL {
		scheme, rest = "", addr
	}
	if rest = strings.TrimRight(rest, "/"); strings.Contains(rest, "/") && !isURL {
		scheme = "http://" // the client uses HTTPS nevertheless if the environment says so
	}
	return scheme + rest
}

// Address returns the agent's address as the operator wrote it, for error messages.
func (f *HTTPFlags) Address() string {
	return cmp.Or(f.Addr, os.Getenv(api.HTTPAddrEnvName), DefaultHTTPAddr)
}

// Explain adds the cause and a remedy to an error in reaching the agent. It does not
// change an error that the agent has answered with: scripts match the client's text.
func (f *HTTPFlags) Explain(err error) error {
	const elsewhere = "; check that the agent is running, or set its address with -http-addr or " + api.HTTPAddrEnvName
	var failed *url.Error
	if !errors.As(err, &failed) {
		return err
	}
	var dns *net.DNSError
	reason := failed.Err
	switch {
	case errors.Is(err, platform.ErrConnRefused) && lacksPort(ClientAddress(f.Address()), failed.URL):
		return fmt.Errorf("the address %s has no port: add the agent's port, such as :8500 (%w)", f.Address(), reason)
	case errors.Is(err, platform.ErrConnRefused), errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("nothing listens at %s%s (%w)", f.Address(), elsewhere, reason)
	case errors.As(err, &dns):
		return fmt.Errorf("no such host in %q%s (%w)", f.Address(), elsewhere, reason)
	case failed.Timeout():
		return fmt.Errorf("timed out connecting to %s%s (%w)", f.Address(), elsewhere, reason)
	case strings.Contains(reason.Error(), "server gave HTTP response to HTTPS client"):
		return fmt.Errorf("the agent at %s serves HTTP, not HTTPS: remove https:// from the address and unset %s (%w)", f.Address(), api.HTTPSSLEnvName, reason)
	case errors.Is(reason, io.EOF):
		return fmt.Errorf(`the agent has stopped, or %s is not an HTTP port; check that it runs, and use its "HTTP addr" (%w)`, f.Address(), reason)
	case strings.Contains(reason.Error(), "malformed HTTP"):
		return fmt.Errorf(`%s is not an HTTP port; use the port that the agent shows as "HTTP addr", not its RPC port (%w)`, f.Address(), reason)
	default:
		return fmt.Errorf("request to the agent at %s: %w%s", f.Address(), reason, tlsAdvice(reason))
	}
}

// lacksPort reports whether the URL of a request to address leaves the port to its scheme, as no agent does.
func lacksPort(address, request string) bool {
	u, err := url.Parse(request)
	return err == nil && u.Port() == "" && !strings.HasPrefix(address, UnixScheme)
}

// tlsAdvice returns a remedy if the client and the agent do not accept each other's
// certificates, and "" for any other error.
func tlsAdvice(reason error) string {
	advise := func(what, flag, env string) string { return fmt.Sprintf("; %s with %s or %s", what, flag, env) }
	switch {
	case errors.As(reason, new(x509.HostnameError)):
		return advise("set the expected server name", "-tls-server-name", api.HTTPTLSServerName)
	case errors.As(reason, new(x509.UnknownAuthorityError)):
		return advise("trust its CA", "-ca-file", api.HTTPCAFile)
	case strings.Contains(reason.Error(), "tls: certificate required"):
		return advise("pass a client certificate", "-client-cert and -client-key", api.HTTPClientCert+" and "+api.HTTPClientKey) +
			"; `consul tls cert create -cli` creates one"
	default:
		return ""
	}
}

// HTTPFlagHint is the FlagHint of an HTTPCommand. It explains the flag of the commands that
// use the RPC on port 8400, and the flags of Consul Enterprise.
func HTTPFlagHint(name string) string {
	switch name {
	case "rpc-addr":
		return fmt.Sprintf("no flag -%s: it sets the agent's RPC address (%s), but this command uses HTTP;"+
			" set the address with -http-addr or %s", name, agentrpc.AddrEnv, api.HTTPAddrEnvName)
	case "namespace", "partition":
		return fmt.Sprintf("no flag -%s: %ss are a Consul Enterprise feature", name, name)
	default:
		return ""
	}
}

// TenancyFlags adds -namespace and -partition, for commands that scripts call with them.
func (c *HTTPCommand) TenancyFlags() {
	for _, name := range []string{"namespace", "partition"} {
		c.Flags.Var(onlyDefault(name), name, name+" `NAME`; only \"default\" is supported")
		c.ConnectionFlags = append(c.ConnectionFlags, name)
	}
}

// ChangingTransport changes requests in ways that the official client does not offer.
type ChangingTransport struct {
	Next   http.RoundTripper
	Change func(*http.Request)
}

// RoundTrip implements http.RoundTripper.
func (t *ChangingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	t.Change(r)
	return t.Next.RoundTrip(r)
}

// WithParameters returns a transport that adds query parameters to the requests for one path.
func WithParameters(next http.RoundTripper, path string, parameters url.Values) http.RoundTripper {
	return &ChangingTransport{Next: next, Change: func(r *http.Request) {
		if strings.HasSuffix(r.URL.Path, path) {
			SetParameters(r, parameters)
		}
	}}
}

// SetParameters sets query parameters, and keeps the request's others.
func SetParameters(r *http.Request, parameters url.Values) {
	query := r.URL.Query()
	maps.Copy(query, parameters)
	r.URL.RawQuery = query.Encode()
}

// DialTimeout limits connecting to an agent, including the handshake. The requests that
// follow have no time limit: a join, for example, may try many hosts.
const DialTimeout = 10 * time.Second

// Listens reports whether a TCP address accepts connections.
func Listens(addr string) bool {
	conn, err := net.DialTimeout("tcp", addr, DialTimeout)
	if err != nil {
		return false
	}
	conn.Close()
	return true
}
