package headervalue

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/lazyregexp"
)

// syntax lists what may follow a variable's name.
type syntax uint8

const (
	mayHaveArgument syntax = 1 << iota
	needsArgument
	mayHaveLength
	namesHeader // the argument is NAME or NAME?FALLBACK
)

// envoyVariables lists the variables that Envoy accepts in a header value.
var envoyVariables = bySyntax(map[syntax]string{
	0: `BYTES_RECEIVED BYTES_RETRANSMITTED BYTES_SENT CONNECTION_ID CONNECTION_TERMINATION_DETAILS CUSTOM_FLAGS
		DOWNSTREAM_DIRECT_LOCAL_ADDRESS DOWNSTREAM_DIRECT_LOCAL_ADDRESS_WITHOUT_PORT DOWNSTREAM_DIRECT_LOCAL_PORT
		DOWNSTREAM_DIRECT_REMOTE_ADDRESS DOWNSTREAM_DIRECT_REMOTE_ADDRESS_WITHOUT_PORT DOWNSTREAM_DIRECT_REMOTE_PORT
		DOWNSTREAM_HANDSHAKE_DURATION DOWNSTREAM_HEADER_BYTES_RECEIVED DOWNSTREAM_HEADER_BYTES_SENT
		DOWNSTREAM_LOCAL_ADDRESS DOWNSTREAM_LOCAL_ADDRESS_WITHOUT_PORT DOWNSTREAM_LOCAL_PORT
		DOWNSTREAM_LOCAL_DNS_SAN DOWNSTREAM_LOCAL_EMAIL_SAN DOWNSTREAM_LOCAL_IP_SAN DOWNSTREAM_LOCAL_SUBJECT DOWNSTREAM_LOCAL_URI_SAN
		DOWNSTREAM_PEER_CERT DOWNSTREAM_PEER_CHAIN_FINGERPRINTS_1 DOWNSTREAM_PEER_CHAIN_FINGERPRINTS_256 DOWNSTREAM_PEER_CHAIN_SERIALS
		DOWNSTREAM_PEER_DNS_SAN DOWNSTREAM_PEER_EMAIL_SAN DOWNSTREAM_PEER_FINGERPRINT_1 DOWNSTREAM_PEER_FINGERPRINT_256
		DOWNSTREAM_PEER_IP_SAN DOWNSTREAM_PEER_ISSUER DOWNSTREAM_PEER_SERIAL DOWNSTREAM_PEER_SUBJECT DOWNSTREAM_PEER_URI_SAN
		DOWNSTREAM_REMOTE_ADDRESS DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT DOWNSTREAM_REMOTE_PORT
		DOWNSTREAM_TLS_CIPHER DOWNSTREAM_TLS_SESSION_ID DOWNSTREAM_TLS_VERSION DOWNSTREAM_TRANSPORT_FAILURE_REASON
		DOWNSTREAM_WIRE_BYTES_RECEIVED DOWNSTREAM_WIRE_BYTES_SENT DURATION FILTER_CHAIN_NAME GRPC_STATUS_NUMBER HOSTNAME
		LOCAL_REPLY_BODY PACKETS_RETRANSMITTED PROTOCOL REQUESTED_SERVER_NAME REQUEST_DURATION REQUEST_HEADERS_BYTES REQUEST_TX_DURATION
		RESPONSE_CODE RESPONSE_CODE_DETAILS RESPONSE_DURATION RESPONSE_FLAGS RESPONSE_FLAGS_LONG RESPONSE_HEADERS_BYTES
		RESPONSE_TRAILERS_BYTES RESPONSE_TX_DURATION ROUNDTRIP_DURATION ROUTE_NAME STREAM_ID TLS_JA3_FINGERPRINT TRACE_ID UNIQUE_ID
		UPSTREAM_CLUSTER UPSTREAM_CLUSTER_RAW UPSTREAM_CONNECTION_ID UPSTREAM_CONNECTION_POOL_READY_DURATION
		UPSTREAM_HEADER_BYTES_RECEIVED UPSTREAM_HEADER_BYTES_SENT UPSTREAM_HOST UPSTREAM_HOST_NAME
		UPSTREAM_LOCAL_ADDRESS UPSTREAM_LOCAL_ADDRESS_WITHOUT_PORT UPSTREAM_LOCAL_DNS_SAN UPSTREAM_LOCAL_IP_SAN UPSTREAM_LOCAL_PORT
		UPSTREAM_LOCAL_URI_SAN UPSTREAM_PEER_CERT UPSTREAM_PEER_DNS_SAN UPSTREAM_PEER_IP_SAN UPSTREAM_PEER_ISSUER UPSTREAM_PEER_SUBJECT
		UPSTREAM_PEER_URI_SAN UPSTREAM_PROTOCOL UPSTREAM_REMOTE_ADDRESS UPSTREAM_REMOTE_ADDRESS_WITHOUT_PORT UPSTREAM_REMOTE_PORT
		UPSTREAM_REQUEST_ATTEMPT_COUNT UPSTREAM_TLS_CIPHER UPSTREAM_TLS_SESSION_ID UPSTREAM_TLS_VERSION
		UPSTREAM_TRANSPORT_FAILURE_REASON UPSTREAM_WIRE_BYTES_RECEIVED UPSTREAM_WIRE_BYTES_SENT VIRTUAL_CLUSTER_NAME`,
	mayHaveArgument: `DOWNSTREAM_PEER_CERT_V_END DOWNSTREAM_PEER_CERT_V_START EMIT_TIME EMIT_TIME_LOCAL GRPC_STATUS START_TIME
		START_TIME_LOCAL UPSTREAM_PEER_CERT_V_END UPSTREAM_PEER_CERT_V_START`,
	mayHaveArgument | mayHaveLength:                 `PATH`,
	mayHaveArgument | needsArgument:                 `CLUSTER_METADATA COMMON_DURATION DYNAMIC_METADATA PER_REQUEST_STATE UPSTREAM_METADATA`,
	mayHaveArgument | needsArgument | mayHaveLength: `ENVIRONMENT FILTER_STATE QUERY_PARAM UPSTREAM_FILTER_STATE`,

	mayHaveArgument | needsArgument | mayHaveLength | namesHeader: `REQ REQUEST_HEADER RESP RESPONSE_HEADER RESPONSE_TRAILER TRAILER`,
})

func bySyntax(lists map[syntax]string) map[string]syntax {
	all := map[string]syntax{}
	for allowed, names := range lists {
		for name := range strings.FieldsSeq(names) {
			all[name] = allowed
		}
	}
	return all
}

var errUnknown = errors.New("does not start a known variable")

// check returns an error if Envoy would reject the variable.
func (v Variable) check() error {
	switch allowed, known := envoyVariables[v.Name]; {
	case !known:
		return errUnknown
	case v.Argument == "" && allowed&needsArgument != 0:
		return fmt.Errorf("starts the variable %s, which needs an argument in parentheses", v.Name)
	case v.Argument != "" && allowed&mayHaveArgument == 0:
		return fmt.Errorf("starts the variable %s, which takes no argument", v.Name)
	case v.MaxLength >= 0 && allowed&mayHaveLength == 0:
		return fmt.Errorf("starts the variable %s, which takes no length", v.Name)
	case allowed&namesHeader != 0 && strings.Count(v.Argument, "?") > 1:
		return fmt.Errorf("starts the variable %s, which takes at most one fallback header", v.Name)
	}
	return nil
}

// arguments holds the grammar of each variable whose argument Envoy parses. Variable.check handles a missing argument.
var arguments = []struct {
	variables, valid func(string) bool
	expected         string
}{
	{whole(`GRPC_STATUS`), whole(`CAMEL_STRING|SNAKE_STRING|NUMBER`), "CAMEL_STRING, SNAKE_STRING or NUMBER"},
	{whole(`PATH`), whole(`(WQ|NQ)?(:(ORIG|PATH|ORIG_OR_PATH)?)?`), "WQ or NQ, optionally followed by :ORIG, :PATH or :ORIG_OR_PATH"},
	{whole(`COMMON_DURATION`), whole(`[^:]*:[^:]*(:[mun]s)?`), "START:END, optionally followed by :ms, :us or :ns"},
	{whole(`.*FILTER_STATE`), whole(`[^:]+(:(PLAIN|TYPED|FIELD:[^:]+)?)?`), "a key, optionally followed by :PLAIN, :TYPED or :FIELD:NAME"},
	{whole(`PER_REQUEST_STATE`), whole(`[^:]+`), "a key without a colon"},
	{whole(`.*_TIME(_LOCAL)?|.*_V_(START|END)`), func(format string) bool { return !lineBreak().MatchString(format) }, "a time format without %n"},
	{whole(`REQ|RESP|.*(HEADER|TRAILER)`), whole(headerName + `(\?` + headerName + `)?`), "a header name"},
}

const headerName = "(:?[-\\w!#$%&'*+.^`|~]+)?"

var lineBreak = lazyregexp.New(`%[-_0^#]*[1-9]*[EO]?n`)

func whole(expression string) func(string) bool {
	pattern := lazyregexp.New(`^(?:` + expression + `)$`)
	return func(text string) bool { return pattern().MatchString(text) }
}

// Check returns an error for a value that a client may not write. Unlike Parse, it also checks the variables' arguments. A stored
// value with an invalid argument keeps its meaning, because the built-in proxy and some versions of Envoy can use it.
func Check(value string) error {
	parsed, err := Parse(value)
	for _, v := range parsed.variables {
		for _, a := range arguments {
			if v.Argument != "" && a.variables(v.Name) && !a.valid(v.Argument) {
				return fmt.Errorf("the argument of the variable %s must be %s", v.Name, a.expected)
			}
		}
	}
	return err
}

// privateVariable matches the variables that read a proxy's environment, or what its filters have stored, such as JWT claims. It also
// matches inside arguments and after %%, because some Envoy versions unescape the JSON form of a metadata variable before they parse a value.
var privateVariable = lazyregexp.New(`%(ENVIRONMENT|(?:DYNAMIC|CLUSTER|UPSTREAM)_METADATA|(?:UPSTREAM_)?FILTER_STATE|PER_REQUEST_STATE)\(`)

// CheckPublic returns an error if a value can reveal private data of the proxy that expands it.
func CheckPublic(value string) error {
	if found := privateVariable().FindStringSubmatch(value); found != nil {
		return fmt.Errorf("the variable %s would reveal private data of the callers' proxies; set the header in the calling service "+
			"or in a gateway's config entry", found[1])
	}
	return nil
}

// BuiltIn lists the variables that the built-in proxy supports.
var BuiltIn = strings.Fields(`
	DOWNSTREAM_DIRECT_LOCAL_ADDRESS DOWNSTREAM_DIRECT_LOCAL_ADDRESS_WITHOUT_PORT DOWNSTREAM_DIRECT_LOCAL_PORT
	DOWNSTREAM_DIRECT_REMOTE_ADDRESS DOWNSTREAM_DIRECT_REMOTE_ADDRESS_WITHOUT_PORT DOWNSTREAM_DIRECT_REMOTE_PORT
	DOWNSTREAM_LOCAL_ADDRESS DOWNSTREAM_LOCAL_ADDRESS_WITHOUT_PORT DOWNSTREAM_LOCAL_PORT DOWNSTREAM_PEER_URI_SAN
	DOWNSTREAM_REMOTE_ADDRESS DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT DOWNSTREAM_REMOTE_PORT
	HOSTNAME PROTOCOL REQ REQUEST_HEADER REQUESTED_SERVER_NAME RESP RESPONSE_CODE RESPONSE_HEADER START_TIME`)

// EnvoyOnly returns the first variable that the built-in proxy does not support, or "".
func (v Value) EnvoyOnly() string {
	for _, variable := range v.variables {
		if !slices.Contains(BuiltIn, variable.Name) {
			return "%" + variable.Name + "%"
		}
		if variable.Name == "START_TIME" && variable.Argument != "" && !slices.Contains(UnixTimeFormats, variable.Argument) {
			return "%START_TIME% with this format"
		}
	}
	return ""
}

// UnixTimeFormats lists the START_TIME formats that the built-in proxy supports besides the default. Monitoring agents expect them in
// X-Request-Start.
var UnixTimeFormats = []string{"%s", "%s.%3f", "%s%3f", "%s.%6f", "%s%6f", "%s.%9f", "%s%9f"}
