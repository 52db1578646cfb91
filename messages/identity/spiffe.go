package identity

import (
	"errors"
	"net/url"
	"slices"
	"strings"
)

const scheme = "spiffe"

// Kind is the type of workload that a SPIFFE ID identifies.
type Kind int

// The kinds of SPIFFE IDs.
const (
	KindService Kind = iota
	KindClient       // a client agent, which gets its certificate from the servers
	KindServer       // a datacenter's servers, as cluster peers see them
	KindGateway      // a datacenter's mesh gateways
)

// paths holds the path segments of each kind.
var paths = [...][]string{
	KindService: {"ns", Default, "dc", "{dc}", "svc", "{name}"},
	KindClient:  {"agent", "client", "dc", "{dc}", "id", "{name}"},
	KindServer:  {"agent", "server", "dc", "{dc}"},
	KindGateway: {"gateway", "mesh", "dc", "{dc}"},
}

// ServiceGroups is a regular expression for a service's SPIFFE ID. Its groups are named by GroupNames.
const ServiceGroups = scheme + "://([^/]+)(?:/ap/([^/]+))?/ns/([^/]+)/dc/([^/]+)/svc/([^/]+?)"

// GroupNames lists the parts of a SPIFFE ID by their keys in Envoy's metadata.
var GroupNames = []string{"trust-domain", "partition", "namespace", "datacenter", "service"}

// ID is a SPIFFE ID. Name is the service's or the client agent's name.
type ID struct {
	Kind                          Kind
	TrustDomain, Datacenter, Name string
}

// ID returns the service's SPIFFE ID.
func (s Service) ID(trustDomain, datacenter string) ID {
	return ID{KindService, trustDomain, datacenter, s.Name}
}

// GatewayID returns the SPIFFE ID of a datacenter's mesh gateways.
func GatewayID(trustDomain, datacenter string) ID {
	return ID{KindGateway, trustDomain, datacenter, ""}
}

func (k Kind) path(datacenter, name string) string {
	var path strings.Builder
	for _, part := range paths[k] {
		switch part {
		case "{dc}":
			part = datacenter
		case "{name}":
			part = name
		}
		path.WriteString("/" + part)
	}
	return path.String()
}

// Pattern returns a regular expression for SPIFFE IDs of this kind. The arguments are regular expressions.
func (k Kind) Pattern(trustDomain, datacenter, name string) string {
	return scheme + "://" + trustDomain + k.path(datacenter, name)
}

// URI returns the ID as it appears in a certificate.
func (id ID) URI() *url.URL {
	uri := DomainURI(id.TrustDomain)
	uri.Path, uri.RawPath = id.Kind.path(id.Datacenter, id.Name), id.Kind.path(url.PathEscape(id.Datacenter), url.PathEscape(id.Name))
	return uri
}

// String returns the text of URI.
func (id ID) String() string { return id.URI().String() }

// DomainURI returns the SPIFFE ID of a trust domain's CA.
func DomainURI(trustDomain string) *url.URL { return &url.URL{Scheme: scheme, Host: trustDomain} }

// DomainPrefix returns the common prefix of all workload IDs in a trust domain.
func DomainPrefix(trustDomain string) string { return scheme + "://" + trustDomain + "/" }

// IsSPIFFE reports whether a URI has the SPIFFE scheme.
func IsSPIFFE(uri *url.URL) bool { return uri.Scheme == scheme }

// InDomain reports whether a URI is a SPIFFE ID in a trust domain.
func InDomain(uri *url.URL, trustDomain string) bool { return IsSPIFFE(uri) && uri.Host == trustDomain }

// The errors for invalid SPIFFE IDs. Their texts are Consul's.
var (
	ErrInvalidID  = errors.New("SPIFFE ID in CSR must be a service, mesh-gateway, server, or agent ID")
	ErrNotService = errors.New("ClientCertURI not a valid Service identifier")
)

// ParseID parses a SPIFFE ID. It returns a *ForeignError for an ID in another namespace or partition.
func ParseID(uri *url.URL) (ID, error) {
	path, absolute := strings.CutPrefix(uri.EscapedPath(), "/")
	if !IsSPIFFE(uri) || uri.Host == "" || !absolute {
		return ID{}, ErrInvalidID
	}
	parts := strings.Split(path, "/")
	for i, text := range parts {
		plain, err := url.PathUnescape(text)
		if err != nil || plain == "" {
			return ID{}, ErrInvalidID
		}
		parts[i] = plain
	}
	for kind, form := range paths {
		if id := (ID{Kind: Kind(kind), TrustDomain: uri.Host}); slices.EqualFunc(form, parts, id.match) {
			return id, nil
		}
	}
	groups := Groups(uri)
	if err := CheckTenancy(groups["namespace"], groups["partition"]); err != nil {
		return ID{}, err
	}
	return ID{}, ErrInvalidID
}

// match compares a path segment with its form, and records it if it is a variable.
func (id *ID) match(form, part string) bool {
	switch form {
	case "{dc}":
		id.Datacenter = part
	case "{name}":
		id.Name = part
	default:
		return form == part
	}
	return true
}

// ParseServiceID is ParseID for a service. It returns ErrNotService for other kinds and for invalid IDs.
func ParseServiceID(uri *url.URL) (ID, error) {
	id, err := ParseID(uri)
	if errors.Is(err, ErrInvalidID) || id.Kind != KindService {
		return ID{}, ErrNotService
	}
	return id, err
}

// IsGateway reports whether a URI is the SPIFFE ID of mesh gateways. It does not allocate for a service's ID.
func IsGateway(uri *url.URL) bool {
	if !strings.HasPrefix(uri.Path, "/gateway/") {
		return false
	}
	id, err := ParseID(uri)
	return err == nil && id.Kind == KindGateway
}

// Groups returns the escaped parts of a SPIFFE ID by GroupNames. It validates nothing, so use ParseID to decide access.
func Groups(uri *url.URL) map[string]string {
	groups := map[string]string{GroupNames[0]: uri.Host}
	parts := strings.Split(uri.EscapedPath(), "/")
	for i := 1; i+1 < len(parts); i += 2 {
		if at := slices.Index([]string{"ap", "ns", "dc", "svc"}, parts[i]); at >= 0 {
			groups[GroupNames[at+1]] = parts[i+1]
		}
	}
	return groups
}
