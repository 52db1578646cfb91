package http

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	consul "github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/keyname"
	"github.com/actor-consul/consul/messages/wire"
)

// chainResponse wraps a compiled discovery chain.
type chainResponse struct{ Chain *wire.DiscoveryChain }

// discoveryChain returns a service's compiled discovery chain. A POST body holds the proxy's overrides.
func discoveryChain(r *request) (*answer, error) {
	ans, err := readDiscoveryChain(r)
	facts := &r.api.cfg.Facts
	if errors.Is(err, connectca.ErrNotReady) && !facts.Connect && r.datacenter() == facts.Datacenter {
		return nil, errNoConnect // there will be no CA
	}
	return ans, err
}

var readDiscoveryChain = query[wire.DiscoveryChainRequest, wire.DiscoveryChainResponse]{
	read: endpoint.DiscoveryChainGet, agentCache: true,
	args: func(r *request, args *wire.DiscoveryChainRequest) error {
		if r.pathSuffix == "" {
			return newError(http.StatusBadRequest, "Missing chain name")
		}
		args.Datacenter, args.Name, args.EvaluateInDatacenter = r.datacenter(), r.pathSuffix, r.param("compile-dc")
		if r.Method != http.MethodPost {
			return nil
		}
		var given chainOverrides
		if err := r.unmarshal("Request decoding failed", &given); err != nil {
			return err
		}
		if !slices.Contains(gatewayModes, given.gateway) {
			return newError(http.StatusBadRequest, "Invalid OverrideMeshGateway.Mode parameter")
		}
		args.OverrideMeshGateway.Mode, args.OverrideProtocol, args.OverrideConnectTimeout = given.gateway, given.protocol, given.timeout
		return nil
	},
	show: func(_ *request, reply *wire.DiscoveryChainResponse) (*answer, error) {
		return jsonAnswer(chainResponse{reply.Chain}), nil
	},
}.handle

var gatewayModes = []consul.MeshGatewayMode{consul.MeshGatewayModeDefault, consul.MeshGatewayModeNone, consul.MeshGatewayModeLocal, consul.MeshGatewayModeRemote}

// chainOverrides holds a proxy's settings for one of its upstreams. As in Consul, other fields in the body are ignored.
type chainOverrides struct {
	protocol string
	timeout  time.Duration
	gateway  consul.MeshGatewayMode
}

// UnmarshalJSON implements json.Unmarshaler. It also accepts names in snake case.
func (o *chainOverrides) UnmarshalJSON(data []byte) error {
	return eachField(data, func(name string, value json.RawMessage) error {
		if scope, ok := identity.ScopeOf(name); ok {
			var tenant string
			err := json.Unmarshal(value, &tenant)
			return cmp.Or(err, scope.CheckIncludes(tenant))
		}
		switch name {
		case "overrideprotocol":
			return json.Unmarshal(value, &o.protocol)
		case "overrideconnecttimeout":
			if err := json.Unmarshal(value, (*duration)(&o.timeout)); err != nil {
				return fmt.Errorf("1 error(s) decoding:\n\n* error decoding 'OverrideConnectTimeout': %w", err)
			}
		case "overridemeshgateway":
			return eachField(value, func(name string, value json.RawMessage) error {
				if name != "mode" {
					return nil
				}
				return json.Unmarshal(value, &o.gateway)
			})
		}
		return nil
	})
}

// eachField calls do for each field of an object, with its name in lower case and without underscores.
func eachField(object []byte, do func(name string, value json.RawMessage) error) error {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(object, &fields); err != nil {
		return err
	}
	for name, value := range fields {
		if err := do(keyname.Fold(name), value); err != nil {
			return err
		}
	}
	return nil
}
