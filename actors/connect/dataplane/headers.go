package dataplane

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/headervalue"
)

// changeHeaders applies header changes to the request, or to the response if there is one. Like Envoy, it removes headers, evaluates
// all values, and then sets and adds those that are not empty.
func (x *exchange) changeHeaders(resp *http.Response, by *api.HTTPHeaderModifiers) {
	if by == nil {
		return
	}
	h, lookup := x.r.Header, func(v headervalue.Variable) string { return x.variable(v, resp) }
	if resp != nil {
		h = resp.Header
	}
	for _, name := range by.Remove {
		h.Del(name)
	}
	type change struct {
		name, value string
		replace     bool
	}
	changes := make([]change, 0, 8)
	evaluate := func(headers map[string]string, replace bool) {
		for name, value := range headers {
			if strings.Contains(value, "%") {
				parsed := headervalue.Lenient(value)
				if parsed.EnvoyOnly() != "" { // reported as a problem; the sender's value must not pass for the configured one
					changes = append(changes, change{name, "", replace})
					continue
				}
				value = parsed.Expand(lookup)
			}
			if value != "" {
				changes = append(changes, change{name, value, replace})
			}
		}
	}
	evaluate(by.Set, true)
	set := len(changes)
	evaluate(by.Add, false)
	slices.SortFunc(changes[set:], func(a, b change) int { return strings.Compare(a.name, b.name) }) // two spellings of one header, in Envoy's order
	for _, c := range changes {
		if c.replace {
			h.Del(c.name)
		}
		if c.value != "" {
			h.Add(c.name, c.value)
		}
	}
}

// envoyControlHeaders lists the request headers that Envoy accepts only from trusted addresses. A mesh configures none.
var envoyControlHeaders = strings.Fields(`Expected-Rq-Timeout-Ms Force-Trace Hedge-On-Per-Try-Timeout Internal Ip-Tags Max-Retries Original-Url
	Retriable-Header-Names Retriable-Status-Codes Retry-Grpc-On Retry-On Upstream-Alt-Stat-Name Upstream-Rq-Per-Try-Timeout-Ms
	Upstream-Rq-Timeout-Alt-Response Upstream-Rq-Timeout-Ms`)

// removeEnvoyControlHeaders removes those headers, because a service may trust X-Envoy-Internal.
func removeEnvoyControlHeaders(h http.Header) {
	for name := range h {
		if rest, ok := strings.CutPrefix(name, "X-Envoy-"); ok && slices.Contains(envoyControlHeaders, rest) {
			delete(h, name)
		}
	}
}

// changeResponse applies the route's header changes to a response, which may be the proxy's own.
func (x *exchange) changeResponse(resp *http.Response) {
	for _, by := range x.responseChanges {
		x.changeHeaders(resp, by)
	}
}

var hostname = sync.OnceValues(os.Hostname)

// variable returns the value of a variable in headervalue.BuiltIn, or "" if it has none. resp is nil while the request is changed.
func (x *exchange) variable(v headervalue.Variable, resp *http.Response) string {
	switch v.Name {
	case "REQ", "REQUEST_HEADER":
		return firstHeader(header{x.r}.Values, v.Argument)
	case "RESP", "RESPONSE_HEADER":
		if resp == nil {
			return ""
		}
		return firstHeader(func(name string) []string {
			if name == ":status" {
				return []string{strconv.Itoa(resp.StatusCode)}
			}
			return resp.Header.Values(name)
		}, v.Argument)
	case "RESPONSE_CODE":
		if resp == nil {
			return "0"
		}
		return strconv.Itoa(resp.StatusCode)
	case "PROTOCOL":
		return strings.Replace(x.r.Proto, "HTTP/2.0", "HTTP/2", 1)
	case "HOSTNAME":
		name, _ := hostname()
		return name
	case "START_TIME":
		return formatTime(x.begun, v.Argument)
	case "REQUESTED_SERVER_NAME":
		if secure, ok := layer[*tls.Conn](x.conn); ok {
			return secure.ConnectionState().ServerName
		}
		return ""
	case "DOWNSTREAM_PEER_URI_SAN":
		if x.from.id == nil {
			return ""
		}
		return x.from.id.String()
	}
	return x.addressVariable(v.Name)
}

// addressVariable returns the value of DOWNSTREAM_[DIRECT_]{LOCAL,REMOTE}_{ADDRESS,ADDRESS_WITHOUT_PORT,PORT}.
func (x *exchange) addressVariable(name string) string {
	address := x.conn.RemoteAddr().String()
	switch {
	case strings.HasPrefix(name, "DOWNSTREAM_LOCAL_") && x.from.original.IsValid():
		address = x.from.original.String()
	case strings.Contains(name, "_LOCAL_"):
		address = x.conn.LocalAddr().String()
	case strings.HasPrefix(name, "DOWNSTREAM_REMOTE_"): // Envoy prefers the last address in X-Forwarded-For
		list := strings.Join(x.r.Header["X-Forwarded-For"], ",")
		if ip, err := netip.ParseAddr(strings.TrimSpace(list[strings.LastIndexByte(list, ',')+1:])); err == nil {
			address = netip.AddrPortFrom(ip, 0).String()
		}
	}
	host, port, err := net.SplitHostPort(address)
	switch {
	case strings.HasSuffix(name, "_WITHOUT_PORT") && err == nil:
		return host
	case strings.Contains(name, "_ADDRESS"):
		return address
	}
	return port
}

// firstHeader returns the first value of the first header that is present, from a list such as "X-A?X-B".
func firstHeader(values func(name string) []string, names string) string {
	for name := range strings.SplitSeq(names, "?") {
		if found := values(strings.ToLower(name)); len(found) > 0 {
			return found[0]
		}
	}
	return ""
}

// formatTime formats a time in one of headervalue.UnixTimeFormats, or by default as Envoy does.
func formatTime(t time.Time, format string) string {
	if format == "" {
		return t.UTC().Format("2006-01-02T15:04:05.000Z")
	}
	nanoseconds := fmt.Sprintf("%09d", t.Nanosecond())
	return strings.NewReplacer("%s", strconv.FormatInt(t.Unix(), 10), "%3f", nanoseconds[:3], "%6f", nanoseconds[:6], "%9f", nanoseconds).Replace(format)
}
