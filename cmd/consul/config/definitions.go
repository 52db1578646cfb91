package config

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/actors/lib/rules/unknownfield"
	"github.com/actor-consul/consul/messages/keyname"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// Service is a service definition in a file (`service`, `services`). A key that is missing in the file is zero here: the
// agent's local state sets the defaults, since it receives the same definitions over HTTP. In files, keys may also be
// written in CamelCase. The manual has the comments of the fields.
type Service struct {
	Kind              string              `config:"kind"`                // type of mesh proxy or gateway, such as connect-proxy; empty for an ordinary service
	ID                string              `config:"id"`                  // ID, unique on this agent; defaults to the name
	Name              string              `config:"name"`                // service name, as used in DNS; required
	Tags              []string            `config:"tags"`                // tags for filtering instances, as in v1.web.service.consul
	Address           string              `config:"address"`             // service address; defaults to the node's address
	TaggedAddresses   map[string]Endpoint `config:"tagged_addresses"`    // additional addresses, such as lan and wan, each with an address and a port
	Meta              map[string]string   `config:"meta"`                // key/value metadata that queries can filter on
	Port              int                 `config:"port"`                // port the service listens on
	Ports             []ServicePort       `config:"ports"`               // named ports, used instead of port; each has a name and a port, and one is marked default
	SocketPath        string              `config:"socket_path"`         // path of a Unix socket, used instead of address and port
	Checks            []Check             `config:"checks"`              // health checks; can also be written as check blocks
	Token             secret.Text         `config:"token"`               // ACL token used to register the service; needs service:write
	TokenFile         string              `config:"token_file"`          // file containing the token; a reload reads it again
	Weights           Weights             `config:"weights"`             // for SRV answers
	EnableTagOverride bool                `config:"enable_tag_override"` // allow the tags to be changed through the catalog API
	Proxy             map[string]any      `config:"proxy"`               // proxy configuration, such as the destination service and upstreams
	Connect           map[string]any      `config:"connect"`             // mesh settings: sidecar_service or native
	Locality          Locality            `config:"locality"`            // where it runs
}

// Weights are the weights of an instance in DNS responses while its checks are passing, and while one is warning.
type Weights struct {
	Passing int `config:"passing"` // DNS weight while all checks are passing; defaults to 1
	Warning int `config:"warning"` // DNS weight while a check is in the warning state; defaults to 1
}

// Locality is the region and zone of the cloud provider.
type Locality struct {
	Region string `config:"region"` // cloud region, if different from the node's
	Zone   string `config:"zone"`   // availability zone, if different from the node's
}

// ServicePort is one of several ports of a service.
type ServicePort struct {
	Name    string `config:"name"`
	Port    int    `config:"port"`
	Default bool   `config:"default"` // the port for clients that name none
}

// Endpoint is an address with a port.
type Endpoint struct {
	Address string `config:"address"`
	Port    int    `config:"port"`
}

// Check is a check definition in a file (`check`, `checks`, and within a service). The fields that are set determine its
// type, by the rules of wire.CheckType. The manual has the comments of the fields.
type Check struct {
	ID        string      `config:"id"`         // ID, unique on this agent; defaults to the name
	Name      string      `config:"name"`       // check name; required outside a service definition
	Notes     string      `config:"notes"`      // free-form notes for operators
	ServiceID string      `config:"service_id"` // attaches a top-level check to a service instead of the node
	Token     secret.Text `config:"token"`      // ACL token used to register the check
	TokenFile string      `config:"token_file"` // file containing the token; a reload reads it again
	Status    string      `config:"status"`     // initial status: passing, warning or critical (the default)

	HTTP              secret.URL     `config:"http"`                // URL to request; by default, 2xx is passing, 429 is warning, and anything else is critical
	Method            string         `config:"method"`              // HTTP method; defaults to GET
	Header            secret.Headers `config:"header"`              // HTTP request headers
	Body              secret.Text    `config:"body"`                // HTTP request body
	DisableRedirects  bool           `config:"disable_redirects"`   // do not follow HTTP redirects
	PassingStatuses   []int          `config:"passing_statuses"`    // HTTP status codes that are passing, instead of 2xx
	WarningStatuses   []int          `config:"warning_statuses"`    // HTTP status codes that are warning, instead of 429
	BodyContains      secret.Text    `config:"body_contains"`       // text that the first 256 KiB of the response must contain for the check to pass
	TCP               string         `config:"tcp"`                 // host:port that must accept a connection
	TCPUseTLS         bool           `config:"tcp_use_tls"`         // use TLS for the TCP check
	UDP               string         `config:"udp"`                 // host:port that must not reject a UDP datagram
	GRPC              string         `config:"grpc"`                // host:port[/service] to query with the gRPC health checking protocol
	GRPCUseTLS        bool           `config:"grpc_use_tls"`        // use TLS for the gRPC check
	H2Ping            string         `config:"h2ping"`              // host:port that must respond to an HTTP/2 ping
	H2PingUseTLS      bool           `config:"h2ping_use_tls"`      // use TLS for the HTTP/2 ping; defaults to true
	TLSServerName     string         `config:"tls_server_name"`     // name to verify in the server's certificate
	TLSSkipVerify     bool           `config:"tls_skip_verify"`     // skip certificate verification
	TLSCAFile         string         `config:"tls_ca_file"`         // absolute path of the CA bundle used to verify the server
	TLSCertFile       string         `config:"tls_cert_file"`       // absolute path of the client certificate
	TLSKeyFile        string         `config:"tls_key_file"`        // absolute path of the client certificate's private key
	Args              secret.Args    `config:"args"`                // command and arguments; exit code 0 is passing, 1 is warning, and anything else is critical
	Script            secret.Text    `config:"script"`              // like args, but a single command line that runs in a shell
	Shell             string         `config:"shell"`               // shell used for script and Docker checks
	DockerContainerID string         `config:"docker_container_id"` // Docker container to run args in
	OSService         string         `config:"os_service"`          // a systemd unit or Windows service that must be running
	AliasService      string         `config:"alias_service"`       // mirror the health of this service
	AliasNode         string         `config:"alias_node"`          // mirror the health of this node, or of alias_service on it
	TTL               time.Duration  `config:"ttl"`                 // the application must report its status at least this often

	Interval                       time.Duration `config:"interval"`                          // interval between runs, which may start 0.5 s early or late; required except for TTL and alias checks
	Timeout                        time.Duration `config:"timeout"`                           // timeout for each run; defaults to 30s for scripts and 10s for other checks
	OutputMaxSize                  int           `config:"output_max_size"`                   // maximum bytes of output to store; defaults to check_output_max_size
	SuccessBeforePassing           int           `config:"success_before_passing"`            // consecutive successes before the check becomes passing
	FailuresBeforeWarning          int           `config:"failures_before_warning"`           // consecutive failures before the check becomes warning
	FailuresBeforeCritical         int           `config:"failures_before_critical"`          // consecutive failures before the check becomes critical
	DeregisterCriticalServiceAfter time.Duration `config:"deregister_critical_service_after"` // deregister the service after the check has been critical for this long; off by default
}

// checkType converts the check to the type for registrations over HTTP. Each field of Check that describes how to run the
// check must be converted here.
func checkType(c *Check) *wire.CheckType {
	t := &wire.CheckType{
		CheckID: c.ID, Name: c.Name, Status: c.Status, Notes: c.Notes,
		ScriptArgs: c.Args.Reveal(), Shell: c.Shell, DockerContainerID: c.DockerContainerID,
		HTTP: c.HTTP.Reveal(), Header: c.Header.Reveal(), Method: c.Method, Body: c.Body.Reveal(), DisableRedirects: c.DisableRedirects,
		TCP: c.TCP, TCPUseTLS: c.TCPUseTLS, UDP: c.UDP, GRPC: c.GRPC, GRPCUseTLS: c.GRPCUseTLS,
		H2PING: c.H2Ping, H2PingUseTLS: c.H2Ping != "" && c.H2PingUseTLS,
		TLSServerName: c.TLSServerName, TLSSkipVerify: c.TLSSkipVerify,
		TLSCAFile: c.TLSCAFile, TLSCertFile: c.TLSCertFile, TLSKeyFile: c.TLSKeyFile,
		PassingStatuses: c.PassingStatuses, WarningStatuses: c.WarningStatuses, BodyContains: c.BodyContains.Reveal(),
		AliasNode: c.AliasNode, AliasService: c.AliasService, OSService: c.OSService,
		TTL: c.TTL, Interval: c.Interval, Timeout: c.Timeout, OutputMaxSize: c.OutputMaxSize,
		SuccessBeforePassing: c.SuccessBeforePassing, FailuresBeforeWarning: c.FailuresBeforeWarning,
		FailuresBeforeCritical: c.FailuresBeforeCritical, DeregisterCriticalServiceAfter: c.DeregisterCriticalServiceAfter,
	}
	if len(t.ScriptArgs) == 0 && c.Script != "" {
		t.ScriptArgs = wire.ShellCommand(c.Shell, c.Script.Reveal())
	}
	return t
}

// schema describes a definition type for the decoder.
type schema struct {
	defaults any // a value of the type, with the defaults of its keys
	fields   []field
	section  *section
}

// schemas has the schemas of the definition types, made from their fields.
var schemas = map[reflect.Type]schema{
	reflect.TypeFor[Service]():     newSchema(Service{}, alias{name: "check", key: "checks", current: true}),
	reflect.TypeFor[Check]():       newSchema(Check{H2PingUseTLS: true}, alias{name: "check_id", key: "id", current: true}, alias{name: "script_args", key: "args"}),
	reflect.TypeFor[Endpoint]():    newSchema(Endpoint{}),
	reflect.TypeFor[ServicePort](): newSchema(ServicePort{}),
	reflect.TypeFor[Policy]():      newSchema(Policy{}),
	reflect.TypeFor[Token]():       newSchema(Token{}),

	reflect.TypeFor[keyQuota]():     newSchema(keyQuota{}),
	reflect.TypeFor[serviceQuota](): newSchema(serviceQuota{}),
}

func newSchema[T any](defaults T, aliases ...alias) schema {
	fields := fieldsOf(reflect.TypeFor[T]())
	rows := make([]Key, len(fields), len(fields)+len(enterpriseInDefinitions))
	for i, f := range fields {
		rows[i] = Key{Path: f.path, Kind: kindOf(f), Use: Supported}
		if isSecretType(f.typ) {
			rows[i].Use |= Sensitive
		}
	}
	rows = append(rows, enterpriseInDefinitions...)
	top, _ := buildTree(rows, aliases, true)
	return schema{defaults: defaults, fields: fields, section: top}
}

// enterpriseInDefinitions are the keys of Consul Enterprise that definitions may have.
var enterpriseInDefinitions = []Key{
	{Path: "namespace", Kind: Text, Use: Enterprise},
	{Path: "partition", Kind: Text, Use: Enterprise},
}

// decodeDefinition decodes a single definition.
func decodeDefinition[T any](d *decoder, n *node, path string) T {
	schema := schemas[reflect.TypeFor[T]()]
	from := settings{}
	d.object(schema.section, n, path, from)
	d.completeDefinition(from, path)
	if _, isCheck := schema.defaults.(Check); isCheck {
		d.rejectSecondTarget(schema.section, n, path)
	}
	v := schema.defaults.(T)
	fill(&v, schema.fields, from)
	return v
}

// rejectSecondTarget rejects a check that has two values for a target, such as http. Only one would be tested.
func (d *decoder) rejectSecondTarget(s *section, check *node, path string) {
	list, _ := members(check)
	first := map[*Key]*node{}
	for _, m := range list {
		e := s.find(m.name)
		isKey := func(field string) bool { return keyname.Equal(field, e.key.Path) }
		if e == nil || e.key == nil || !slices.ContainsFunc(unknownfield.CheckTargets, isKey) || m.value.isBlank() {
			continue
		}
		if earlier := first[e.key]; earlier == nil {
			first[e.key] = m.value
		} else if !reflect.DeepEqual(earlier.plain(), m.value.plain()) {
			d.bad(m.line, "%s has two different values for %s; define one check for each", path, m.name)
		}
	}
}

func (n *node) isBlank() bool {
	items, isList := n.value.([]*node)
	return n.value == nil || n.value == "" || isList && len(items) == 0
}

// definitionType is a type of definitions in files.
type definitionType interface {
	mistake() string // the first mistake in it, or ""
	ids() []usedID   // the IDs that it takes at this agent
}

// definitionsNode decodes a definition or a list of definitions.
func definitionsNode[T definitionType](d *decoder, n *node, path string) (any, error) {
	objects, ok := blocks(n)
	if !ok {
		return nil, errMismatch
	}
	_, isList := n.value.([]*node)
	list := make([]T, 0, len(objects))
	for i, o := range objects {
		name := path
		if isList {
			name = fmt.Sprintf("%s[%d]", path, i)
		}
		problems := len(d.problems) + d.more
		d.nested++
		v := decodeDefinition[T](d, o, name)
		d.nested--
		if len(d.problems)+d.more == problems { // otherwise the mistake may be a consequence
			if mistake := v.mistake(); mistake != "" {
				d.bad(o.line, "%s: %s", name, mistake)
			}
		}
		if d.nested == 0 {
			for _, id := range v.ids() {
				id.at = origin{d.source, o.line}
				d.ids = append(d.ids, id)
			}
		}
		list = append(list, v)
	}
	return list, nil
}

// endpointsNode decodes tagged addresses.
func endpointsNode(d *decoder, n *node, path string) (any, error) {
	list, ok := members(n)
	if !ok {
		return nil, errMismatch
	}
	m := make(map[string]Endpoint, len(list))
	for _, member := range list {
		m[member.name] = decodeDefinition[Endpoint](d, member.value, join(path, member.name))
	}
	return m, nil
}

func (s Service) mistake() string {
	switch {
	case s.Name == "":
		return "a service needs a name"
	case s.Port < 0 || s.Port > 65535:
		return fmt.Sprintf("port cannot be %d. Must be from 0 to 65535", s.Port)
	}
	for _, c := range s.Checks {
		if c.ServiceID != "" && c.ServiceID != s.ID && c.ServiceID != s.Name {
			return fmt.Sprintf("its check has the service_id %q; remove that key, or move the check to that service", c.ServiceID)
		}
		unread := s.Token != "" && (s.Token.Reveal() == s.TokenFile || c.Token.Reveal() == c.TokenFile) // see decoder.token
		if c.Token != "" && c.Token != s.Token && !unread {
			return "its check has its own token, but is registered with the service's; set the token on the service"
		}
	}
	d, err := s.Definition()
	if err == nil {
		_, err = definition.Service(d)
	}
	return textOf(err)
}

func (p ServicePort) mistake() string {
	if p.Port < 1 || p.Port > 65535 {
		return fmt.Sprintf("port cannot be %d. Must be from 1 to 65535", p.Port)
	}
	return ""
}

func (c Check) mistake() string {
	if c.Interval == 0 && c.TTL == 0 && c.AliasNode == "" && c.AliasService == "" {
		return "a check needs an interval or a ttl"
	}
	d := c.definition()
	if c.TTL == 0 && d.Type() == "" {
		return "a check needs a type: set http, tcp, args or another check type"
	}
	d.Name = cmp.Or(d.Name, "unnamed") // a check of a service needs no name
	_, err := definition.Check(d)
	return textOf(err)
}

// textOf returns the text of an error in one line, or "".
func textOf(err error) string {
	if err == nil {
		return ""
	}
	return strings.Join(strings.Fields(err.Error()), " ")
}

// usedID is an ID that a definition takes at this agent.
type usedID struct {
	what, id string // "service" or "check", and its ID
	service  string // with a check: the ID of the service that it is defined in
	script   bool   // the definition has a check that runs a program
	at       origin
}

func (s Service) ids() []usedID {
	id := cmp.Or(s.ID, s.Name)
	script := func(c Check) bool { return checkType(&c).RunsProgram() }
	all := []usedID{{what: "service", id: id, script: slices.ContainsFunc(s.Checks, script)}}
	for _, c := range s.Checks {
		if c.ID != "" { // the agent makes unique IDs for the others
			all = append(all, usedID{what: "check", id: c.ID, service: id})
		}
	}
	return all
}

func (c Check) ids() []usedID {
	return []usedID{{what: "check", id: cmp.Or(c.ID, c.Name), service: c.ServiceID, script: checkType(&c).RunsProgram()}}
}

func (ServicePort) ids() []usedID { return nil }

// duplicateIDs returns a warning for each definition that has the ID of an earlier one.
func duplicateIDs(all []usedID) (warnings []Warning) {
	first := map[[2]string]usedID{}
	for _, u := range all {
		key := [2]string{u.what, u.id}
		older, taken := first[key]
		first[key] = u
		if !taken || u.service != "" && u.service == older.service && u.at != older.at { // a warning names the service already
			continue
		}
		effect := "replaces"
		if u.what == "check" {
			effect = "takes the ID from"
		}
		warnings = append(warnings, warn(u.at, "%s %q is defined twice: this definition %s the one at %s; change one of the IDs", u.what, u.id, effect, older.at))
	}
	return warnings
}
