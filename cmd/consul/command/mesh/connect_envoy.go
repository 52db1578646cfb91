package mesh

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strconv"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/envoyversion"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/envoy"
	"github.com/actor-consul/consul/messages/wire"
)

// connectEnvoyCommand starts Envoy as a proxy of the mesh, or prints the configuration for it.
type connectEnvoyCommand struct {
	cli.HTTPCommand
	proxy   proxyFlags
	gateway gatewayFlags
	grpc    grpcFlags

	bootstrap, anyVersion, debug bool
	binary, adminBind, adminLog  string
	noCentralConfig, omitOldTags bool
	version                      string
	readyAddress                 string
	readyPort                    int
	prometheus                   envoy.Prometheus
}

func newConnectEnvoyCommand(ui cli.UI) cli.Command {
	c := &connectEnvoyCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:     "connect envoy",
		Operands: "[-- ENVOY-OPTIONS]",
		Summary:  "Run Envoy as a sidecar proxy or gateway",
		About: `
Starts Envoy as a sidecar proxy or gateway. Envoy receives its configuration
and updates from the agent over xDS. The proxy must already be registered,
except that -register can register a gateway.

With ACLs, the token needs service:write on the service.`,
		Example: `
$ consul connect envoy -sidecar-for=web -- --log-level warning

$ consul connect envoy -gateway=ingress -register -service=edge -address=10.0.0.7:8443

$ (umask 077 && consul connect envoy -sidecar-for=web -bootstrap >envoy.json)`,
	})}
	f := c.Flags
	c.FlagsFirst = true
	c.TenancyFlags()
	c.proxy.add(f)
	c.gateway.add(f)
	c.grpc.add(f)
	f.BoolVar(&c.bootstrap, "bootstrap", false, "print Envoy's bootstrap configuration instead of starting Envoy")
	f.StringVar(&c.binary, "envoy-binary", "", "`PATH` of the Envoy binary (default envoy in $PATH)")
	f.BoolVar(&c.anyVersion, "ignore-envoy-compatibility", false, "start Envoy even if its version is too old")
	f.StringVar(&c.version, "envoy-version", "", "Envoy `VERSION` that -bootstrap generates the configuration for")
	f.BoolVar(&c.debug, "enable-config-gen-logging", false, "print debug messages to standard error")
	f.StringVar(&c.adminBind, "admin-bind", "localhost:19000", "`ADDR` of Envoy's admin interface; anyone who can reach it controls the proxy")
	f.StringVar(&c.adminLog, "admin-access-log-path", envoy.NoLog, "log admin requests to `FILE`; deprecated, set AccessLogs in proxy-defaults instead")
	f.BoolVar(&c.noCentralConfig, "no-central-config", false, "ignore Proxy.Config in the registration")
	f.BoolVar(&c.omitOldTags, "omit-deprecated-tags", false, "omit the metric tags that were renamed in Consul 1.9")
	f.StringVar(&c.readyAddress, "envoy-ready-bind-address", "", "`IP` address on which to serve /ready for readiness probes")
	f.IntVar(&c.readyPort, "envoy-ready-bind-port", 0, "`PORT` on which to serve /ready")
	const prometheus = "; applies to envoy_prometheus_bind_addr"
	f.IntVar(&c.prometheus.BackendPort, "prometheus-backend-port", 0, "serve metrics from this local `PORT` instead of Envoy's own"+prometheus)
	f.StringVar(&c.prometheus.Path, "prometheus-scrape-path", "/metrics", "URL `PATH` of the metrics"+prometheus)
	f.StringVar(&c.prometheus.CAFile, "prometheus-ca-file", "", "CA certificate `FILE`"+prometheus)
	f.StringVar(&c.prometheus.CAPath, "prometheus-ca-path", "", "directory `DIR` of CA certificates"+prometheus)
	f.StringVar(&c.prometheus.CertFile, "prometheus-cert-file", "", "TLS certificate `FILE`"+prometheus)
	f.StringVar(&c.prometheus.KeyFile, "prometheus-key-file", "", "TLS private key `FILE`"+prometheus)
	return c
}

// Run implements cli.Command.
func (c *connectEnvoyCommand) Run(args []string) int {
	agent, args, ok := c.ParseAndConnect(args, 0, -1)
	if !ok {
		return 1
	}
	if err := c.check(); err != nil {
		return c.Failed("%s", err)
	}
	if c.gateway.register {
		name, err := c.gateway.registerWith(agent, c.proxy.id)
		if err != nil {
			return c.Failed("%s", c.HTTP.Explain(err))
		}
		c.proxy.id = cmp.Or(c.proxy.id, name)
		if !c.bootstrap { // whose output is JSON
			c.UI.Info("Registered service: " + cli.Printable(name))
		}
	}
	var binary string
	var unusable error // reported after errors in the configuration
	if !c.bootstrap {
		binary, unusable = c.findEnvoy()
	}
	config, err := c.config(agent, binary)
	if err != nil {
		return c.Failed("%s", c.HTTP.Explain(err))
	}
	if c.bootstrap {
		c.UI.Output(string(config))
		return 0
	}
	if unusable != nil {
		return c.Failed("%s", unusable)
	}
	c.note("start %s", binary)
	return c.Failed("%s", envoy.Start(binary, config, args))
}

// check finds mistakes in the flags, and those that say the same.
func (c *connectEnvoyCommand) check() error {
	if err := c.gateway.check(&c.proxy); err != nil {
		return err
	}
	p := &c.prometheus
	some := p.CertFile != "" || p.KeyFile != "" || p.CAFile != "" || p.CAPath != ""
	if some && (p.CertFile == "" || p.KeyFile == "" || p.CAFile == "" && p.CAPath == "") {
		return errors.New("Must provide a CA (-prometheus-ca-file or -prometheus-ca-path) as well as -prometheus-cert-file and " +
			"-prometheus-key-file to enable TLS for prometheus metrics")
	}
	if c.adminLog != envoy.NoLog {
		c.UI.Warn("-admin-access-log-path is deprecated. Set AccessLogs in the proxy-defaults config entry instead.")
	}
	return nil
}

// findEnvoy returns the program to run, if its version will do, and records that version.
func (c *connectEnvoyCommand) findEnvoy() (string, error) {
	binary, err := exec.LookPath(cmp.Or(c.binary, "envoy"))
	switch {
	case err != nil && c.binary != "":
		return "", fmt.Errorf("Couldn't find envoy binary: %w", err)
	case err != nil:
		return "", fmt.Errorf("Couldn't find envoy binary: %w. Install Envoy, set its path with -envoy-binary, or print its configuration with -bootstrap", err)
	}
	ctx, cancel := cli.SignalContext()
	defer cancel()
	version, err := envoy.Version(ctx, binary)
	if c.version = cmp.Or(version, c.version); c.anyVersion {
		return binary, nil
	}
	if err != nil {
		return "", err
	}
	note, err := envoy.CheckVersion(version)
	if note != "" {
		c.UI.Warn(note)
	}
	return binary, err
}

// note says with -enable-config-gen-logging what the command does.
func (c *connectEnvoyCommand) note(format string, args ...any) {
	if c.debug {
		fmt.Fprintln(os.Stderr, "[DEBUG] "+cli.Printable(fmt.Sprintf(format, args...)))
	}
}

// config asks the agent about the proxy, and returns the configuration for Envoy. binary is "" if none will be started.
func (c *connectEnvoyCommand) config(agent *api.Client, binary string) ([]byte, error) {
	client := c.HTTP.Config()
	if _, err := cli.NewClient(client); err != nil { // it reads the file with the token
		return nil, err
	}
	b := &envoy.Bootstrap{
		Token: client.Token, Prometheus: c.prometheus, OmitDeprecatedTags: c.omitOldTags, AdminLogPath: c.adminLog,
		Version: envoyversion.Parse(c.version),
	}
	registered, err := c.proxy.find(agent, &c.gateway)
	if err != nil {
		return nil, err
	}
	c.note("the proxy is %s", registered.ID)
	b.ID, b.Node, b.Datacenter = registered.ID, c.proxy.node, registered.Datacenter
	b.Cluster = cmp.Or(registered.Proxy.DestinationServiceName, registered.Service)
	b.Source = b.Cluster
	if b.Admin, err = resolve("-admin-bind", c.adminBind); err != nil {
		return nil, err
	}
	if b.Agent, err = c.grpc.find(agent, client, c.UI.Warn); err != nil {
		return nil, err
	}
	b.Agent.AcceptsReports = c.acceptsReports()
	if err := b.Version.Require(envoyversion.TrafficReports, "traffic reports"); err != nil && b.Agent.AcceptsReports {
		c.UI.Warn(err.Error())
	}
	if !c.bootstrap { // Envoy may run elsewhere
		c.warnUnreachable(b.Agent)
	}
	c.warnDenied(b.Cluster)
	if b.AdminLog, err = adminLog(agent); err != nil {
		return nil, err
	}
	b.Ready = c.ready(registered.Kind)
	if !c.noCentralConfig {
		if b.Settings, err = envoy.ReadSettings(registered.Proxy.Config); err != nil {
			return nil, err
		}
	}
	if err := b.TokenExposed(); err != nil {
		c.UI.Warn("Envoy's admin interface will show the ACL token: " + err.Error())
	}
	err = c.watchCA(b, binary)
	if err != nil {
		return nil, err
	}
	return b.JSON()
}

// watchCA makes Envoy reload the agent's CA file. A printed bootstrap keeps the certificates, because Envoy may run elsewhere.
func (c *connectEnvoyCommand) watchCA(b *envoy.Bootstrap, binary string) error {
	if binary == "" || !b.Agent.TLS || c.grpc.caFile == "" || b.Settings.Template != "" {
		return nil
	}
	err := b.Version.Require(envoyversion.CAReload, "that")
	if err == nil {
		err = b.Agent.WatchCA(c.grpc.caFile, binary, b.Version)
	}
	if errors.Is(err, envoy.ErrWriteConfig) {
		return err
	}
	if err != nil {
		c.UI.Warn(cli.Printable(fmt.Sprintf("Envoy will not reload %s: %s. Restart Envoy when the agent's CA changes.", c.grpc.caFile, err)))
	}
	return nil
}

// ready returns the address where Envoy answers /ready. An ingress gateway has one in any case, because its check connects to
// it, and it listens nowhere else before it has services.
func (c *connectEnvoyCommand) ready(kind api.ServiceKind) string {
	switch {
	case c.readyAddress != "" && c.readyPort != 0:
		return net.JoinHostPort(c.readyAddress, strconv.Itoa(c.readyPort))
	case kind != api.ServiceKindIngressGateway:
		return ""
	}
	lan := c.gateway.lan.value()
	return net.JoinHostPort(cmp.Or(lan.Address, "127.0.0.1"), strconv.Itoa(lan.Port))
}

// adminLog returns the access logs that proxy-defaults sets for all proxies.
func adminLog(agent *api.Client) ([]any, error) {
	entry, _, err := agent.ConfigEntries().Get(api.ProxyDefaults, api.ProxyConfigGlobal, nil)
	if err != nil && !errors.As(err, new(api.StatusError)) { // there may be none, or the token may not read it
		return nil, fmt.Errorf("failed fetch proxy-defaults: %w", err)
	}
	if defaults, ok := entry.(*api.ProxyConfigEntry); ok {
		return envoy.AccessLogs(defaults.AccessLogs)
	}
	return nil, nil
}

// warnDenied says if the token may not write the service, without which Envoy gets no configuration.
func (c *connectEnvoyCommand) warnDenied(service string) {
	agent, ok := c.connectWithMethod(http.MethodPost)
	if !ok {
		return
	}
	asked := []wire.ACLAuthorizationRequest{{Resource: "service", Segment: service, Access: "write"}}
	var decided []wire.ACLAuthorizationResponse
	if _, err := agent.Raw().Write("/v1/internal/acl/authorize", asked, &decided, nil); err != nil {
		return // without access control; any other error has been noticed before
	}
	if len(decided) == 1 && !decided[0].Allow {
		c.UI.Warn(cli.Printable(fmt.Sprintf("Envoy will get no configuration: the token lacks service:write on %q.", service)))
		c.UI.Warn(cli.Printable(fmt.Sprintf("The token needs a policy with this rule: %s. Pass another token with -token, -token-file or %s.",
			cli.RuleFor("service", "write", service), api.HTTPTokenEnvName)))
	}
}

// acceptsReports reports whether the agent collects traffic figures. Consul would log a warning for each report.
func (c *connectEnvoyCommand) acceptsReports() bool {
	agent, ok := c.connectWithMethod(http.MethodOptions) // needs neither a permission nor a leader
	if !ok {
		return false
	}
	_, err := agent.Raw().Write("/v1/connect/traffic", nil, nil, nil)
	var rejected api.StatusError
	if err != nil && (!errors.As(err, &rejected) || rejected.Code != http.StatusForbidden) { // 403: the route exists, but is blocked
		c.note("Envoy will not report traffic, because the agent does not offer /v1/connect/traffic: %s", err)
		return false
	}
	return true
}

// connectWithMethod returns a client that sends every request with one method. The official client has no POST or OPTIONS.
func (c *connectEnvoyCommand) connectWithMethod(method string) (*api.Client, bool) {
	cfg := c.HTTP.Config()
	agent, ok := c.Connect(cfg)
	if ok {
		cfg.HttpClient.Transport = methodTransport{cfg.HttpClient.Transport, method}
	}
	return agent, ok
}

// methodTransport replaces the method of each request.
type methodTransport struct {
	http.RoundTripper
	method string
}

// RoundTrip implements http.RoundTripper.
func (p methodTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Method = p.method
	return p.RoundTripper.RoundTrip(r)
}
