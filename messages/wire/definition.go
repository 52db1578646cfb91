package wire

// ServiceDefinition is a service as users define it: in a configuration file, in the
// body of /v1/agent/service/register, or as the sidecar of another service. Consul's agents
// refuse a body with fields that they do not know, so fields that are not set are left out.
type ServiceDefinition struct {
	Kind              ServiceKind `json:",omitempty"`
	ID                string      `json:",omitempty"`
	Name              string
	Tags              []string                  `json:",omitempty"`
	Address           string                    `json:",omitempty"`
	TaggedAddresses   map[string]ServiceAddress `json:",omitempty"`
	Meta              map[string]string         `json:",omitempty"`
	Port              int                       `json:",omitempty"`
	Ports             ServicePorts              `json:",omitempty"`
	SocketPath        string                    `json:",omitempty"`
	Check             CheckType                 `json:",omitzero"`
	Checks            []*CheckType              `json:",omitempty"`
	Weights           *Weights                  `json:",omitempty"`
	Token             string                    `json:",omitempty" secret:"text"`
	EnableTagOverride bool                      `json:",omitempty"`
	Locality          *Locality                 `json:",omitempty"`
	Proxy             *ConnectProxyConfig       `json:",omitempty"`
	Connect           *ServiceConnect           `json:",omitempty"`
}

// CheckDefinition is a check that users define outside of a service: in a
// configuration file, or in the body of /v1/agent/check/register.
type CheckDefinition struct {
	ServiceID string // the service that is checked; empty: the node
	Token     string `secret:"text"`
	CheckType        // users call its CheckID "ID"
}
