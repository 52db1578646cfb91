package endpoint

import (
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// clusterEnv returns an Env with all permissions, in a cluster whose older server has this name. "" means that there is none.
func clusterEnv(s *state.Store, older string) *Env {
	env := aclEnv(s, acl.Write)
	env.Rights, env.OlderServer = acl.Everything, func(ConsulRelease) string { return older }
	return env
}

// registerPorts registers a service with two named ports as a leader would, and returns the stored instance.
func registerPorts(t *testing.T, s *state.Store, older string, metrics int) *wire.NodeService {
	args := &wire.RegisterRequest{Node: "n", Address: "10.0.0.1", Service: &wire.NodeService{
		Service: "db", Ports: wire.ServicePorts{{Name: "sql", Port: 5432, Default: true}, {Name: "metrics", Port: metrics}},
	}}
	needed, err := prepareRegister(clusterEnv(s, older), args, nil)
	errorIs(t, err, "")
	if needed {
		write(t, s, func(tx *state.Tx) error {
			tx.ComparePorts(args.ComparePorts)
			return tx.EnsureRegistration(args)
		})
	}
	_, stored := s.View().NodeService(nil, "n", "db")
	return stored
}

func TestNamedPortsInTheCatalog(t *testing.T) {
	s := aclStore(t)
	equal(t, "default port", registerPorts(t, s, "old", 9090).Port, 5432)
	equal(t, "a change that an older server would ignore", registerPorts(t, s, "old", 9091).Ports[1].Port, 9090)
	equal(t, "the same change after the upgrade", registerPorts(t, s, "", 9091).Ports[1].Port, 9091)
}

func TestFirstPortReplacesAMissingDefault(t *testing.T) {
	service := &wire.NodeService{Service: "db", Ports: wire.ServicePorts{{Name: "a"}, {Name: "b", Port: 2}, {Name: "c", Port: 3}}}
	_, err := prepareRegister(clusterEnv(aclStore(t), ""), &wire.RegisterRequest{Node: "n", Address: "10.0.0.1", Service: service}, nil)
	errorIs(t, err, "")
	equal(t, "port", service.Port, 2)
}

func TestNewFieldsWaitForOlderServers(t *testing.T) {
	s, config := loginStore(t)
	sidecar := func(p wire.ConnectProxyConfig) *wire.NodeService {
		p.DestinationServiceName = "web"
		return &wire.NodeService{Kind: wire.ServiceKindConnectProxy, Service: "p", Port: 1, Proxy: p}
	}
	register := func(env *Env, service *wire.NodeService, check *wire.HealthCheck) error {
		_, err := prepareRegister(env, &wire.RegisterRequest{Node: "n", Address: "10.0.0.1", Service: service, Check: check}, nil)
		return err
	}
	tracking := wire.HealthCheck{Node: "n", CheckID: "c", Definition: wire.HealthCheckDefinition{SessionName: "s"}}
	for _, c := range []struct {
		field string
		write func(*Env) error
	}{
		{"a check's SessionName", func(env *Env) error { check := tracking; return register(env, nil, &check) }},
		{"a check's SessionName", func(env *Env) error {
			return prepareCheckOp(env, &wire.TxnCheckOp{Verb: wire.CatalogSet, Check: tracking})
		}},
		{"an upstream's DestinationPort", func(env *Env) error {
			return register(env, sidecar(wire.ConnectProxyConfig{Upstreams: []wire.Upstream{{DestinationName: "db", DestinationPort: "sql", LocalBindPort: 1}}}), nil)
		}},
		{"a token's Name", func(env *Env) error { return completeToken(env, &wire.ACLToken{Name: "ci"}) }},
		{"TokenNameFormat", func(env *Env) error {
			return checkTokenNameFormat(env, &wire.ACLAuthMethod{TokenNameFormat: "x"}, config)
		}},
	} {
		errorIs(t, c.write(clusterEnv(s, "")), "")
		errorIs(t, c.write(clusterEnv(s, "old")), c.field+` cannot be used until every server of this datacenter supports it; upgrade or remove the server "old"`)
	}

	service := sidecar(wire.ConnectProxyConfig{LocalServicePorts: wire.ServicePorts{{Name: "http", Port: 80, Default: true}}})
	errorIs(t, register(clusterEnv(s, "old"), service, nil), "")
	equal(t, "the sidecar's named ports", len(service.Proxy.LocalServicePorts), 0)
	equal(t, "the sidecar's default port", service.Proxy.LocalServicePort, 80)
}

func TestLoginTokenNames(t *testing.T) {
	s, config := loginStore(t)
	write(t, s, func(tx *state.Tx) error {
		return tx.ACLBindingRuleSet(&wire.ACLBindingRuleBatchSet{BindingRules: []*wire.ACLBindingRule{{ID: "a", AuthMethod: "m", BindType: "service", BindName: "web"}}})
	})
	id := &authmethod.Identity{Variables: map[string]string{"value.team": "ops"}}
	for _, c := range []struct{ format, older, want string }{
		{"", "", "jwt-m"},
		{"${auth_method_name}/${value.team}", "", "m/ops"},
		{"env-${value.env}", "", "env-"},
		{"", "old", ""},
	} {
		token, err := loginToken(clusterEnv(s, c.older), &wire.ACLAuthMethod{Name: "m", Type: "jwt", TokenNameFormat: c.format}, nil, id)
		if err != nil {
			t.Fatal(err)
		}
		equal(t, "name for "+c.format, token.Name, c.want)
	}
	errorIs(t, checkTokenNameFormat(clusterEnv(s, ""), &wire.ACLAuthMethod{TokenNameFormat: "${value.x}"}, config),
		"Invalid Auth Method: TokenNameFormat: error interpreting template: 1:3: unknown variable accessed: value.x")
}
