package extension

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// ExtAuthz checks each request or connection with an external authorization service.
type ExtAuthz struct {
	ProxyType     string
	ListenerType  string // inbound, the default, or outbound
	InsertOptions Insert
	Config        AuthzConfig
}

// Insert says where a filter is inserted. Without a location, it is put before the last filter.
type Insert struct{ Location, FilterName string }

// AuthzConfig configures the authorization service and what it receives.
type AuthzConfig struct {
	BootstrapMetadataLabelsKey string
	ClearRouteCache            bool
	FailureModeAllow           bool // traffic is allowed while the service fails
	GrpcService                *AuthzGRPC
	HttpService                *AuthzHTTP
	IncludePeerCertificate     bool
	MetadataContextNamespaces  []string
	StatusOnError              *int
	StatPrefix                 string
	WithRequestBody            *struct {
		MaxRequestBytes     uint32
		AllowPartialMessage bool
		PackAsBytes         bool
	}
}

// AuthzGRPC is a gRPC authorization service.
type AuthzGRPC struct {
	Target          *Target
	Authority       string
	InitialMetadata []Header
}

// AuthzHTTP is an HTTP authorization service, which receives each request's headers.
type AuthzHTTP struct {
	Target               *Target
	PathPrefix           string
	AuthorizationRequest struct {
		AllowedHeaders []Match
		HeadersToAdd   []Header
	}
	AuthorizationResponse struct {
		AllowedUpstreamHeaders, AllowedUpstreamHeadersToAppend, AllowedClientHeaders, AllowedClientHeadersOnSuccess, DynamicMetadataFromHeaders []Match
	}
}

// Header is a header with its value.
type Header struct{ Key, Value string }

// Match is a string matcher. Exactly one of its strings is set.
type Match struct {
	Contains, Exact, Prefix, SafeRegex, Suffix string
	IgnoreCase                                 bool
}

// Target is one of the proxy's upstreams, or an address on its host.
type Target struct {
	Service      Service
	URI, Timeout string
}

// Target returns the authorization service's target.
func (c *AuthzConfig) Target() *Target {
	if c.HttpService != nil {
		return c.HttpService.Target
	}
	return c.GrpcService.Target
}

func (e *ExtAuthz) check() []string {
	found := slices.Concat(proxyType(e.ProxyType), listenerType(e.ListenerType))
	c := &e.Config
	if (c.GrpcService == nil) == (c.HttpService == nil) {
		return append(found, "exactly one of GrpcService or HttpService must be set")
	}
	kind := "GrpcService"
	if c.HttpService != nil {
		kind = "HttpService"
	}
	var wrong []string
	if c.Target() == nil {
		wrong = []string{kind + ".Target must be set"}
	} else {
		wrong = c.Target().check()
	}
	if c.HttpService != nil {
		wrong = append(wrong, c.HttpService.check()...)
	}
	if err := wire.ListErrors(wrong); err != nil {
		found = append(found, fmt.Sprintf("failed to validate Config.%s: %v", kind, err))
	}
	if s := c.StatusOnError; s != nil && (*s < 100 || *s > 511) {
		found = append(found, fmt.Sprintf("failed to validate Config.StatusOnError:status code %d is not supported by Envoy, please refer to the Envoy documentation for supported status codes", *s))
	}
	return found
}

func (h *AuthzHTTP) check() (found []string) {
	response := &h.AuthorizationResponse
	lists := map[string][]Match{
		"AuthorizationRequest.AllowedHeaders":          h.AuthorizationRequest.AllowedHeaders,
		"AuthorizationResponse.AllowedUpstreamHeaders": response.AllowedUpstreamHeaders, "AuthorizationResponse.AllowedUpstreamHeadersToAppend": response.AllowedUpstreamHeadersToAppend,
		"AuthorizationResponse.AllowedClientHeaders": response.AllowedClientHeaders, "AuthorizationResponse.AllowedClientHeadersOnSuccess": response.AllowedClientHeadersOnSuccess,
		"AuthorizationResponse.DynamicMetadataFromHeaders": response.DynamicMetadataFromHeaders,
	}
	for _, field := range slices.Sorted(maps.Keys(lists)) {
		for i, m := range lists[field] {
			set := slices.DeleteFunc([]string{m.Contains, m.Exact, m.Prefix, m.SafeRegex, m.Suffix}, func(s string) bool { return s == "" })
			if len(set) != 1 {
				found = append(found, fmt.Sprintf("validation failed for %s: validation failed for matcher at index %d: exactly one of Contains, Exact, Prefix, SafeRegex or Suffix must be set", field, i))
			}
		}
	}
	return found
}

func (t *Target) check() (found []string) {
	if (t.URI == "") == (t.Service.Name == "") {
		found = append(found, "exactly one of Target.Service or Target.URI must be set")
	}
	if t.URI != "" {
		if host, _, ok := t.Address(); !ok {
			found = append(found, fmt.Sprintf("invalid format for Target.URI %q: expected host:port", t.URI))
		} else if host != "localhost" && host != "127.0.0.1" && host != "::1" {
			found = append(found, fmt.Sprintf(`invalid host for Target.URI %q: expected "localhost", "127.0.0.1", or "::1"`, t.URI))
		}
	}
	_, wrong := duration("Target.Timeout", t.Timeout)
	return append(found, wrong...)
}

// Address returns the host and the port of the URI, which need not have a scheme.
func (t *Target) Address() (host string, port int, ok bool) {
	address := t.URI
	if _, rest, ok := strings.Cut(address, "://"); ok {
		address = rest
	}
	at := strings.LastIndexByte(address, ':')
	if at < 0 {
		return "", 0, false
	}
	port, err := strconv.Atoi(address[at+1:])
	if host = strings.Trim(address[:at], "[]"); host == "" {
		host = "localhost"
	}
	return host, port, err == nil
}
