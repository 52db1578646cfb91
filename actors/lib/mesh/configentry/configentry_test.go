package configentry

import (
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// decode reads an entry as clients write it, and normalizes it.
func decode(t *testing.T, text string) wire.ConfigEntry {
	t.Helper()
	e, err := DecodeJSON([]byte(text))
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	Normalize(e)
	return e
}

// TestCheck has an entry for each rule, without its kind. The errors are Consul's; an empty one means that the entry is valid.
func TestCheck(t *testing.T) {
	for kind, entries := range map[string][][2]string{
		api.ServiceDefaults: {
			{`"Name": "a", "Protocol": "carrier-pigeon", "MeshGateway": {"Mode": "sideways"}`, ""},
			{`"Name": ""`, "Name is required"},
			{`"Name": "*"`, "service-defaults name must be the name of a service, and not a wildcard"},
			{`"Name": "a", "Meta": {"` + strings.Repeat("k", 129) + `": ""}`, "exceeds maximum length 128"},
			{`"Name": "a", "BalanceInboundConnections": "fair"`, "1 error occurred:\n\t* invalid value for balance_inbound_connections: fair\n\n"},
			{`"Name": "a", "MutualTLSMode": "maybe"`, `Invalid MutualTLSMode "maybe". Must be one of "", "strict", or "permissive".`},
			{`"Name": "a", "Destination": {"Addresses": ["a"], "Port": 1}, "UpstreamConfig": {}`, "mutually exclusive"},
			{`"Name": "a", "Destination": {"Addresses": ["a.b", "::1"], "Port": 65535}`, ""},
			{`"Name": "a", "Destination": {"Port": 1}`, "Destination must contain at least one valid address"},
			{`"Name": "a", "Destination": {"Addresses": ["a", "a", "*.b"]}`, "3 errors occurred:\n\t* Duplicate address 'a' is not allowed\n\t* Destination address '*.b' is invalid Could not validate address *.b as an IP or Hostname\n\t* Invalid Port number 0\n\n"},
			{`"Name": "a", "EnvoyExtensions": [{}, {"Name": "builtin/none"}, {"Name": "builtin/lua"}]`, "3 errors occurred:\n\t* invalid EnvoyExtensions[0]: Name is required\n\t* invalid EnvoyExtensions[1][builtin/none]: name \"builtin/none\" is not a built-in extension\n\t* invalid EnvoyExtensions[2][builtin/lua]: 2 errors occurred:\n\t* missing Script value\n\t* unexpected Listener \"\"\n\n\n\n"},
			{`"Name": "a", "UpstreamConfig": {"Overrides": [{}]}`, "error in upstream override for :: Name is required"},
			{`"Name": "a", "UpstreamConfig": {"Overrides": [{"Name": "*"}]}`, "Wildcard name is not supported"},
			{`"Name": "a", "UpstreamConfig": {"Defaults": {"Name": "b"}}`, "error in upstream defaults: Name must be empty"},
			{`"Name": "a", "UpstreamConfig": {"Defaults": {"Limits": {"MaxConnections": -1}}}`, "max connections cannot be negative"},
			{`"Name": "a", "UpstreamConfig": {"Defaults": {"PassiveHealthCheck": {"MaxEjectionPercent": 101}}}`, "max_ejection_percent must be a percentage"},
			{`"Name": "a", "UpstreamConfig": {"Defaults": {"BalanceOutboundConnections": "fair"}}`, "invalid value for balance_outbound_connections: fair"},
			{`"Name": "a", "RateLimits": {"InstanceLevel": {"RequestsMaxBurst": 1}}`, "RequestsPerSecond must be greater than 0"},
			{`"Name": "a", "RateLimits": {"InstanceLevel": {"RequestsPerSecond": -1}}`, "must be between 0 and"},
			{`"Name": "a", "RateLimits": {"InstanceLevel": {"Routes": [{"RequestsPerSecond": 1}]}}`, "Routes[0]: exactly one of PathExact"},
			{`"Name": "a", "RateLimits": {"InstanceLevel": {"Routes": [{"PathExact": "a", "RequestsPerSecond": 1}]}}`, "must start with a slash"},
		},
		api.ProxyDefaults: {
			{`"Config": {"protocol": "http"}`, ""},
			{`"Name": "local"`, `invalid name ("local"), only "global" is supported`},
			{`"AccessLogs": {"Type": "file"}`, "path must be specified when using file type access logs"},
			{`"AccessLogs": {"Type": "paper"}`, "invalid access log type: paper"},
			{`"AccessLogs": {"JSONFormat": "{"}`, "invalid access log json"},
			{`"MutualTLSMode": "maybe"`, "Invalid MutualTLSMode"},
			{`"PrioritizeByLocality": {"Mode": "failover"}, "FailoverPolicy": {"Mode": "order-by-locality", "Regions": ["eu"]}`, ""},
			{`"FailoverPolicy": {"Regions": ["eu"]}`, `FailoverPolicy.Regions requires the Mode "order-by-locality"`},
		},
		api.ServiceRouter: {
			{`"Name": "a"`, ""},
			{`"Name": "a", "Routes": [{"Match": {"HTTP": {"PathPrefix": "/a", "Methods": ["get"]}}, "Destination": {"PrefixRewrite": "/", "RetryOn": ["5xx"]}}, {}]`, ""},
			{`"Name": "a", "Routes": [{}, {"Match": {"HTTP": {"PathExact": "a"}}}]`, `Route[1] PathExact doesn't start with '/': "a"`},
			{`"Name": "a", "Routes": [{"Match": {"HTTP": {"PathExact": "/a", "PathRegex": "b"}}}]`, "Route[0] should only contain at most one of PathExact, PathPrefix, or PathRegex"},
			{`"Name": "a", "Routes": [{"Match": {"HTTP": {"Header": [{"Exact": "a"}]}}}]`, "Route[0] Header[0] missing required Name field"},
			{`"Name": "a", "Routes": [{"Match": {"HTTP": {"Header": [{"Name": "a", "Exact": "a", "Present": true}]}}}]`, "Route[0] Header[0] should only contain one of Present, Exact, Prefix, Suffix, or Regex"},
			{`"Name": "a", "Routes": [{"Match": {"HTTP": {"QueryParam": [{"Name": "a"}]}}}]`, "Route[0] QueryParam[0] should only contain one of Present, Exact, or Regex"},
			{`"Name": "a", "Routes": [{"Match": {"HTTP": {"PathRegex": "/(a"}}}]`, "Route[0] PathRegex is not a valid regular expression: error parsing regexp: missing closing ): `/(a`"},
			{`"Name": "a", "Routes": [{"Match": {"HTTP": {"Header": [{"Name": "a", "Regex": "*"}]}}}]`, "Route[0] Header[0].Regex is not a valid regular expression: error parsing regexp: missing argument to repetition operator: `*`"},
			{`"Name": "a", "Routes": [{"Match": {"HTTP": {"Methods": ["FETCH"]}}}]`, `Route[0] Methods contains an invalid method "FETCH"`},
			{`"Name": "a", "Routes": [{"Match": {"HTTP": {"Methods": ["GET", "get"]}}}]`, `Route[0] Methods contains "GET" more than once`},
			{`"Name": "a", "Routes": [{"Destination": {"PrefixRewrite": "/"}}]`, "Route[0] cannot make use of PrefixRewrite without configuring either PathExact or PathPrefix"},
			{`"Name": "a", "Routes": [{"Destination": {"RetryOn": ["moonlight"]}}]`, `Route[0] contains an invalid retry condition: "moonlight"`},
		},
		api.ServiceSplitter: {
			{`"Name": "a", "Splits": [{"Weight": 33.333}, {"Weight": 33.333, "Service": "b"}, {"Weight": 33.34, "Service": "c"}]`, ""},
			{`"Name": "a", "Splits": [{"Weight": 50}, {"Weight": 50, "RequestHeaders": {"Set": {"x": "1"}}}]`, ""},
			{`"Name": "a"`, "no splits configured"},
			{`"Name": "a", "Splits": [{"Weight": 99.5}]`, "the sum of all split weights must be 100, not 99.500000"},
			{`"Name": "a", "Splits": [{"Weight": 50}, {"Weight": 50, "Service": "a"}]`, `split destination occurs more than once: service="a", subset="", namespace="", partition=""`},
		},
		api.ServiceResolver: {
			{`"Name": "a", "Subsets": {"v1": {}}, "DefaultSubset": "v1", "Failover": {"*": {"Datacenters": ["dc2"]}, "v1": {"Targets": [{"Peer": "east"}]}}`, ""},
			{`"Name": "a", "Redirect": {"Datacenter": "dc2"}, "LoadBalancer": {"Policy": "maglev", "HashPolicies": [{"SourceIP": true}]}`, ""},
			{`"Name": "a", "Subsets": {"V1": {}}`, `Subset "V1" is invalid: must be 63 characters or fewer`},
			{`"Name": "a", "Subsets": {"` + strings.Repeat("v", 64) + `": {}}`, "is invalid"},
			{`"Name": "a", "DefaultSubset": "v1"`, `DefaultSubset "v1" is not a valid subset`},
			{`"Name": "a", "PrioritizeByLocality": {"Mode": "near"}`, `PrioritizeByLocality.Mode "near" is invalid`},
			{`"Name": "a", "Redirect": {}`, "Redirect is empty"},
			{`"Name": "a", "Redirect": {"Service": "b"}, "Failover": {"*": {"Service": "b"}}`, "Redirect and Failover cannot both be set"},
			{`"Name": "a", "Redirect": {"Service": "b", "Namespace": "x"}`, "Redirect: Setting Namespace requires Consul Enterprise"},
			{`"Name": "a", "Redirect": {"Service": "b", "Peer": "x", "Datacenter": "y"}`, "Redirect.Peer cannot be set with Redirect.Datacenter"},
			{`"Name": "a", "Redirect": {"ServiceSubset": "b"}`, "Redirect.ServiceSubset defined without Redirect.Service"},
			{`"Name": "a", "Redirect": {"Service": "a", "ServiceSubset": "b"}`, `Redirect.ServiceSubset "b" is not a valid subset of "a"`},
			{`"Name": "a", "Failover": {"v1": {"Service": "b"}}`, `Bad Failover["v1"]: not a valid subset subset`},
			{`"Name": "a", "Failover": {"*": {}}`, `Bad Failover["*"]: one of Service, ServiceSubset`},
			{`"Name": "a", "Failover": {"*": {"Service": "b", "Policy": {"Mode": "near"}}}`, `Bad Failover["*"].Policy.Mode "near" is invalid`},
			{`"Name": "a", "Failover": {"*": {"Service": "b", "Targets": [{}]}}`, `Bad Failover["*"]: Targets cannot be set with Service`},
			{`"Name": "a", "Failover": {"*": {"Datacenters": [""]}}`, `Bad Failover["*"].Datacenters: found empty datacenter`},
			{`"Name": "a", "Failover": {"*": {"Targets": [{}, {"Peer": "b", "Datacenter": "c"}]}}`, `Bad Failover["*"].Targets[1]: Peer cannot be set with Datacenter`},
			{`"Name": "a", "ConnectTimeout": "-1s"`, "Bad ConnectTimeout '-1s', must be >= 0"},
			{`"Name": "a", "LoadBalancer": {"Policy": "least_request"}, "Meta": {"least-request-cost": "peak_ewma"}`, ""},
			{`"Name": "a", "LoadBalancer": {"Policy": "least_request"}, "Meta": {"least-request-cost": "ewma"}`, "to balance by latency"},
			{`"Name": "a", "Meta": {"least-request-cost": "peak_ewma"}`, "to balance by latency"},
			{`"Name": "a", "LoadBalancer": {"Policy": "peak_ewma"}`, "to balance by latency"},
			{`"Name": "a", "LoadBalancer": {"Policy": "best"}`, `Bad LoadBalancer policy: "best" is not supported`},
			{`"Name": "a", "LoadBalancer": {"Policy": "maglev", "RingHashConfig": {}}`, `Bad LoadBalancer configuration. RingHashConfig specified for incompatible load balancing policy "maglev"`},
			{`"Name": "a", "LoadBalancer": {"Policy": "random", "HashPolicies": [{}]}`, `HashPolicies specified for non-hash-based Policy: "random"`},
			{`"Name": "a", "LoadBalancer": {"Policy": "maglev", "HashPolicies": [{"Field": "header"}]}`, `Bad LoadBalancer HashPolicy[0]: Field "header" was specified without a FieldValue`},
			{`"Name": "a", "LoadBalancer": {"Policy": "maglev", "HashPolicies": [{"Field": "cookie", "FieldValue": "x", "CookieConfig": {"Session": true, "TTL": "1s"}}]}`, "a session cookie cannot have an associated TTL"},
		},
		api.ServiceIntentions: {
			{`"Name": "a", "Sources": [{"Name": "b", "Action": "allow"}, {"Name": "b", "Peer": "east", "Permissions": [{"Action": "deny", "HTTP": {"Methods": ["get"]}}]}]`, ""},
			{`"Name": "a"`, "At least one source is required"},
			{`"Name": "a*", "Sources": [{"Name": "b", "Action": "allow"}]`, "Name: wildcard character '*' cannot be used with partial values"},
			{`"Name": "a", "Sources": [{"Action": "allow"}]`, "Sources[0].Name is required"},
			{`"Name": "a", "Sources": [{"Name": "b"}]`, "Sources[0].Action must be set to 'allow' or 'deny'"},
			{`"Name": "a", "Sources": [{"Name": "b", "Action": "allow"}, {"Name": "b", "Action": "deny"}]`, `Sources[1] defines "b" more than once`},
			{`"Name": "a", "Sources": [{"Name": "b", "Peer": "*", "Action": "allow"}]`, "Sources[0].Peer: cannot use wildcard '*' in peer"},
			{`"Name": "a", "Sources": [{"Name": "b", "Action": "allow", "Permissions": [{"Action": "allow", "HTTP": {"PathExact": "/"}}]}]`, "Sources[0].Action must be omitted if Permissions are specified"},
			{`"Name": "*", "Sources": [{"Name": "b", "Permissions": [{"Action": "allow", "HTTP": {"PathExact": "/"}}]}]`, "Sources[0].Permissions cannot be specified on intentions with wildcarded destinations"},
			{`"Name": "a", "Sources": [{"Name": "b", "Permissions": [{"Action": "allow"}]}]`, "Sources[0].Permissions[0].HTTP is required"},
			{`"Name": "a", "Sources": [{"Name": "b", "Permissions": [{"Action": "allow", "HTTP": {}}]}]`, "Sources[0].Permissions[0].HTTP should not be empty"},
			{`"Name": "a", "Sources": [{"Name": "b", "Permissions": [{"Action": "allow", "HTTP": {"PathPrefix": "x"}}]}]`, `Sources[0].Permissions[0].HTTP.PathPrefix doesn't start with '/': "x"`},
			{`"Name": "a", "Sources": [{"Name": "b", "Permissions": [{"Action": "allow", "HTTP": {"Header": [{"Name": "x"}]}}]}]`, "Sources[0].Permissions[0].HTTP.Header[0] should only contain one of"},
			{`"Name": "a", "Sources": [{"Name": "b", "Action": "allow", "LegacyID": "1"}]`, "Sources[0].LegacyCreateTime must be set"},
		},
		api.IngressGateway: {
			{`"Name": "a", "TLS": {"TLSMinVersion": "TLSv1_3"}, "Listeners": [{"Port": 7, "Services": [{"Name": "a"}], "TLS": {"CipherSuites": ["TLS_RSA_WITH_AES_128_CBC_SHA"]}}]`,
				"the listener on port 7, with the settings inherited from the gateway: configuring CipherSuites is only applicable to connections negotiated with TLS 1.2 or earlier"},
			{`"Name": "a", "Listeners": [{"Port": 80, "Protocol": "HTTP", "Services": [{"Name": "*"}, {"Name": "b", "Hosts": ["*.b", "b"]}]}]`, ""},
			{`"Name": "a", "Listeners": [{"Port": 80, "Services": [{"Name": "b"}]}, {"Port": 80}]`, "port 80 declared on two listeners"},
			{`"Name": "a", "Listeners": [{"Port": 80, "Protocol": "smtp"}]`, "protocol must be 'tcp', 'http', 'http2', or 'grpc'. 'smtp' is an unsupported protocol"},
			{`"Name": "a", "Listeners": [{"Port": 80}]`, "No service declared for listener with port 80"},
			{`"Name": "a", "Listeners": [{"Port": 80, "Services": [{"Name": "b"}, {"Name": "c"}]}]`, "Multiple services per listener are only supported for L7 protocols"},
			{`"Name": "a", "Listeners": [{"Port": 80, "Services": [{"Name": "*"}]}]`, "Wildcard service name is only valid for protocol = 'http' (listener on port 80)"},
			{`"Name": "a", "Listeners": [{"Port": 80, "Services": [{"Name": "b", "Hosts": ["b"]}]}]`, "Associating hosts to a service is not supported for the tcp protocol (listener on port 80)"},
			{`"Name": "a", "Listeners": [{"Port": 80, "Services": [{"Name": "b", "RequestHeaders": {"Remove": ["x"]}}]}]`, `request headers only valid for http, http2 and grpc protocols (service "b" on listener on port 80)`},
			{`"Name": "a", "Listeners": [{"Port": 80, "Protocol": "http", "Services": [{"Name": "b"}, {"Name": "b"}]}]`, "Service b cannot be added multiple times (listener on port 80)"},
			{`"Name": "a", "Listeners": [{"Port": 80, "Protocol": "http", "Services": [{"Name": "b", "Hosts": ["x", "x"]}]}]`, "Hosts must be unique within a specific listener (listener on port 80)"},
			{`"Name": "a", "Listeners": [{"Port": 80, "Protocol": "http", "Services": [{"Name": "b", "Hosts": ["a.*"]}]}]`, `Host "a.*" is not valid, a wildcard specifier is only allowed as the leftmost label`},
			{`"Name": "a", "TLS": {"Enabled": true}, "Listeners": [{"Port": 80, "Protocol": "http", "Services": [{"Name": "b", "Hosts": ["*"]}]}]`, "Host '*' is not allowed when TLS is enabled"},
			{`"Name": "a", "TLS": {"SDS": {"CertResource": "x"}}, "Listeners": [{"Port": 80, "Services": [{"Name": "b"}]}]`, "TLS.SDS.ClusterName is required if CertResource is set"},
			{`"Name": "a", "TLS": {"SDS": {"ClusterName": "x"}}, "Listeners": [{"Port": 80, "Services": [{"Name": "b"}]}]`, "TLS.SDS.CertResource is required if ClusterName is set for gateway (listener on port 80)"},
		},
		api.TerminatingGateway: {
			{`"Name": "a", "Services": [{"Name": "b", "CAFile": "ca"}, {"Name": "*"}]`, ""},
			{`"Name": "a", "Services": [{}]`, "Service name cannot be blank."},
			{`"Name": "a", "Services": [{"Name": "b"}, {"Name": "b"}]`, `Service "b" was specified more than once within a namespace`},
			{`"Name": "a", "Services": [{"Name": "b", "SNI": "b"}]`, `Service "b" has SNI without CAFile: add CAFile to connect over TLS, or remove SNI to connect without it`},
			{`"Name": "a", "Services": [{"Name": "b", "KeyFile": "key"}]`, `Service "b" must have a CertFile, CAFile, and KeyFile specified for TLS origination`},
		},
		api.APIGateway: {
			{`"Name": "a", "Listeners": [{"Name": "x", "Port": 80, "Protocol": "HTTP", "TLS": {"Certificates": [{"Name": "c"}]}}]`, ""},
			{`"Name": "a"`, "api gateway must have at least one listener"},
			{`"Name": "a", "Listeners": [{"Name": "X!"}]`, `listener name "X!" is invalid`},
			{`"Name": "a", "Listeners": [{"Name": "x"}, {"Name": "x"}]`, `found multiple listeners with the name "x"`},
			{`"Name": "a", "Listeners": [{"Name": "x", "Port": 1, "Protocol": "http"}, {"Name": "y", "Port": 1, "Protocol": "tcp"}]`, `listeners "x" and "y" cannot be merged`},
			{`"Name": "a", "Listeners": [{"Name": "x", "Port": 1, "Protocol": "udp"}]`, `unsupported listener protocol "udp", must be one of 'tcp', 'http', 'http2', or 'grpc'`},
			{`"Name": "a", "Listeners": [{"Name": "x", "Protocol": "tcp"}]`, "listener port 0 not in the range 1-65535"},
			{`"Name": "a", "Listeners": [{"Name": "x", "Port": 1, "Protocol": "tcp", "Hostname": "h"}]`, "hostname specification is not supported when using TCP"},
			{`"Name": "a", "Listeners": [{"Name": "x", "Port": 1, "Protocol": "tcp", "TLS": {"Certificates": [{"Kind": "paper"}]}}]`, `unsupported certificate kind: "paper", must be 'inline-certificate'`},
		},
		api.HTTPRoute: {
			{`"Name": "a", "Parents": [{"Name": "g"}], "Rules": [{"Matches": [{"Method": "get"}], "Services": [{"Name": "b"}]}]`, ""},
			{`"Name": "a", "Hostnames": ["*.a"]`, `host "*.a" must not be a wildcard`},
			{`"Name": "a", "Parents": [{"Kind": "ingress-gateway", "Name": "g"}]`, `unsupported parent kind: "ingress-gateway", must be 'api-gateway'`},
			{`"Name": "a", "Rules": [{"Matches": [{"Method": "FETCH"}]}]`, `Rule[0], Match[0], Method contains an invalid method "FETCH"`},
			{`"Name": "a", "Rules": [{"Matches": [{"Path": {"Match": "exact", "Value": "a"}}]}]`, `Rule[0], Match[0], Path, exact type match doesn't start with '/': "a"`},
			{`"Name": "a", "Rules": [{"Matches": [{"Headers": [{"Name": "x", "Match": "near"}]}]}]`, "Rule[0], Match[0], Headers[0], match type should be one of present, exact, prefix, suffix, or regex"},
			{`"Name": "a", "Rules": [{"Matches": [{"Headers": [{"Name": "x", "Match": "regex", "Value": "("}]}]}]`, "Rule[0], Match[0], Headers[0], value is not a valid regular expression: error parsing regexp: missing closing ): `(`"},
			{`"Name": "a", "Rules": [{"Matches": [{"Path": {"Match": "regex", "Value": "/("}}]}]`, "Rule[0], Match[0], Path, value is not a valid regular expression: error parsing regexp: missing closing ): `/(`"},
			{`"Name": "a", "Rules": [{"Matches": [{"Query": [{"Match": "exact"}]}]}]`, "Rule[0], Match[0], Query[0], missing required Name field"},
		},
		api.TCPRoute: {
			{`"Name": "a", "Parents": [{"Name": "g"}], "Services": [{"Name": "b"}]`, ""},
			{`"Name": "a", "Services": [{"Name": "b"}, {"Name": "c"}]`, "tcp-route currently only supports one service"},
			{`"Name": "a", "Parents": [{"Name": "g"}, {"Name": "g", "Kind": "api-gateway"}]`, "route parents must be unique"},
		},
		api.InlineCertificate: {
			{`"Name": "a", "PrivateKey": "x"`, "failed to parse private key PEM"},
		},
		api.ExportedServices: {
			{`"Name": "default", "Services": [{"Name": "*", "Consumers": [{"Peer": "east"}, {"Partition": "team"}]}]`, ""},
			{`"Name": "other"`, `exported-services Name must be "default"`},
			{`"Name": "default", "Services": [{"Name": "a"}]`, "Services[0]: must have at least one consumer"},
			{`"Name": "default", "Services": [{"Name": "a", "Consumers": [{"Peer": "*"}]}]`, "Services[0].Consumers[0]: exporting to all peers (wildcard) is not supported"},
			{`"Name": "default", "Services": [{"Name": "a", "Consumers": [{"SamenessGroup": "x"}]}]`, "Services[0].Consumers[0]: sameness-groups are an enterprise-only feature"},
		},
		api.MeshConfig: {
			{`"TLS": {"Incoming": {"TLSMinVersion": "TLSv1_2", "CipherSuites": ["TLS_RSA_WITH_AES_128_CBC_SHA"]}, "Outgoing": {"TLSMinVersion": "TLSv1_3", "TLSMaxVersion": "TLS_AUTO"}}`, ""},
			{`"TLS": {"Incoming": {"TLSMinVersion": "TLSv1_3", "TLSMaxVersion": "TLSv1_2"}}`, "error in incoming TLS configuration: configuring max version TLSv1_2 less than the configured min version TLSv1_3 is invalid"},
			{`"TLS": {"Outgoing": {"CipherSuites": ["ROT13"]}}`, "error in outgoing TLS configuration: no matching Envoy TLS cipher suite found for ROT13"},
			{`"TLS": {"Outgoing": {"TLSMinVersion": "TLSv1_3", "CipherSuites": ["ROT13"]}}`, "only applicable to connections negotiated with TLS 1.2 or earlier"},
			{`"TLS": {"Outgoing": {"TLSMinVersion": "TLSv9"}}`, "no matching TLS version found for TLSv9, please specify one of [TLS_AUTO, TLSv1_0, TLSv1_1, TLSv1_2, TLSv1_3]"},
		},
		api.JWTProvider: {
			{`"Name": "a", "JSONWebKeySet": {"Local": {"JWKS": "e30="}}, "Locations": [{"Header": {"Name": "x"}}]`, ""},
			{`"Name": "a", "JSONWebKeySet": {"Remote": {"URI": "https://a/b"}}`, ""},
			{`"Name": "a"`, "JSONWebKeySet is required"},
			{`"Name": "a", "JSONWebKeySet": {}`, "must specify exactly one of Local or Remote JSON Web key set"},
			{`"Name": "a", "JSONWebKeySet": {"Local": {"JWKS": "e30=", "Filename": "x"}}`, "must specify exactly one of String or filename for local keyset"},
			{`"Name": "a", "JSONWebKeySet": {"Local": {"JWKS": "!"}}`, "JWKS must be valid base64 encoded string"},
			{`"Name": "a", "JSONWebKeySet": {"Remote": {"URI": "x"}}`, "Remote JWKS URI is invalid"},
			{`"Name": "a", "JSONWebKeySet": {"Local": {"JWKS": "e30="}}, "Locations": [{}]`, "must set exactly one of: JWT location header, query param or cookie"},
			{`"Name": "a", "JSONWebKeySet": {"Local": {"JWKS": "e30="}}, "Forwarding": {}`, "Header name required for forwarding config"},
		},
		api.SamenessGroup: {{`"Name": "a"`, "sameness-groups are an enterprise-only feature"}},
	} {
		t.Run(kind, func(t *testing.T) {
			for _, e := range entries {
				text := `{"Kind": "` + kind + `", ` + e[0] + `}`
				switch err := Check(decode(t, text)); {
				case err == nil && e[1] != "":
					t.Errorf("%s is accepted, want %q", e[0], e[1])
				case err != nil && (e[1] == "" || !strings.Contains(err.Error(), e[1])):
					t.Errorf("%s: %q, want %q", e[0], err, e[1])
				}
			}
		})
	}
}
