package mesh

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"github.com/hashicorp/consul/api"
	"golang.org/x/net/http/httpguts"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/messages/wire"
)

// intentionsTo returns the intentions that match a destination. It reads the config entries, because the official client drops the
// JWT requirement from an intention.
func intentionsTo(agent *api.Client, destination string, q *api.QueryOptions) ([]*wire.Intention, error) {
	var entries []wire.ConfigEntry
	for _, name := range []string{destination, wire.WildcardName} {
		entry := new(wire.ServiceIntentions)
		if err := optionalEntry(agent, wire.IntentionKind, name, entry, q); err != nil {
			return nil, err
		}
		entries = append(entries, entry)
	}
	return mesh.Matching(wire.Intentions(entries), wire.IntentionSource{}, destination), nil
}

// optionalEntry reads a config entry. It leaves the value unchanged if the entry does not exist.
func optionalEntry(agent *api.Client, kind, name string, into wire.ConfigEntry, q *api.QueryOptions) error {
	_, err := agent.Raw().Query("/v1/config/"+kind+"/"+name, into, q)
	if status := new(api.StatusError); errors.As(err, status) && status.Code == http.StatusNotFound {
		return nil
	}
	return err
}

// checkedRequest is the HTTP request that intention check evaluates.
type checkedRequest struct {
	method, target string
	headers        []string // each as "NAME: VALUE"
}

var (
	errCheckJWT     = errors.New("the result depends on the JWT in the request, which only a proxy can verify; send the request through the mesh")
	errCheckDefault = errors.New("no permission matches, and the agent or its servers are too old to report the default policy; upgrade them")
)

// looksLikeJWT matches the first two parts of a JWT, both of which are JSON objects in base64.
var looksLikeJWT = regexp.MustCompile(`e[wy][\w-]+\.e[wy3][\w-]+\.`)

func (c checkedRequest) header() (http.Header, error) {
	h := http.Header{}
	for _, line := range c.headers {
		name, value, ok := strings.Cut(line, ":")
		if !ok || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			return nil, fmt.Errorf("-header %q is invalid: want NAME: VALUE", line)
		}
		h.Add(name, strings.Trim(value, " \t"))
	}
	return h, nil
}

// evaluate does what a proxy does with the request, and names what decides. defaultPolicy is empty if it is unknown.
func (c checkedRequest) evaluate(list []*wire.Intention, source wire.IntentionSource, n match.Normalization, connection wire.IntentionDecision) (bool, string, error) {
	h, err := c.header()
	if err != nil {
		return false, "", err
	}
	raw, query, hasQuery := strings.Cut(c.target, "?")
	if !strings.HasPrefix(raw, "/") || strings.Contains(c.target, "#") {
		return false, "", fmt.Errorf("-path %q is invalid: it must start with a slash and have no fragment", c.target)
	}
	path, redirect, err := n.Path(raw)
	if err == nil && redirect {
		err = fmt.Errorf("the proxy redirects the request to %s", path)
	}
	if err = errors.Join(err, n.Headers(h)); err != nil {
		return false, "by request normalization: " + err.Error(), nil //nolint:nilerr // the rejection is the answer
	}
	r := &match.Request{Method: c.method, Path: path, Header: h}
	h[":method"], h[":path"], h[":authority"] = []string{r.Method}, []string{path}, h["Host"]
	if hasQuery {
		h[":path"][0] += "?" + query
	}
	policy := mesh.NewPolicy(list, mesh.Settings{DefaultDeny: connection.DefaultPolicy != api.IntentionActionAllow, Normalization: n, TrustDomains: connection.TrustDomains})
	v := policy.Evaluate(source, r, func(*api.IntentionJWTRequirement) bool { return false })
	switch {
	case v.MissingJWT && looksLikeJWT.MatchString(query+" "+strings.Join(c.headers, " ")):
		return false, "", errCheckJWT
	case v.ByDefault && connection.DefaultPolicy == "":
		return false, "", errCheckDefault
	}
	text := requestRuleText(policy.Decide(source), v, policy.SkippedForHeaders(source, r, v))
	if path != raw {
		text += "; the normalized path is " + path
	}
	if upper := strings.ToUpper(c.method); upper != c.method {
		text += "; a permission that allows " + upper + " does not allow " + c.method
	}
	return v.Allowed, text, nil
}

// connectionRuleText names what decides about a connection.
func connectionRuleText(d mesh.Decision) string {
	switch {
	case d.By == nil:
		return "by the default policy: no intention matches"
	case len(d.By.Permissions) > 0:
		return "by the intention " + d.By.String() + ": it is an L7 intention; check a request with -path and -method"
	case d.PerRequest():
		return "by the intention " + d.By.String() + ": it allows only HTTP requests with a JWT"
	}
	return "by the intention " + d.By.String()
}

// requestRuleText names what decides about a request. skipped are the permissions that would match with other headers.
func requestRuleText(d mesh.Decision, v mesh.Verdict, skipped []int) string {
	if d.By == nil {
		return connectionRuleText(d)
	}
	text := "by the intention " + d.By.String()
	switch {
	case v.Next != nil:
		text += ", whose permissions do not match: the next intention " + v.Next.String() + " decides"
		if v.Permission > 0 {
			text += fmt.Sprintf(", permission %d of %d", v.Permission, len(v.Next.Permissions))
		}
	case v.ByDefault:
		text += ", whose permissions do not match: the default policy decides"
	case v.Permission > 0:
		text += fmt.Sprintf(", permission %d of %d", v.Permission, len(d.By.Permissions))
	}
	if v.DotSegment {
		text += ": the path hides a dot segment"
	}
	if v.MissingJWT {
		text += ": it requires a JWT"
	}
	if len(skipped) > 0 {
		numbers := strings.Trim(strings.ReplaceAll(fmt.Sprint(skipped), " ", ", "), "[]")
		text += "; permission " + numbers + " decides if the request has the headers that it names: see -header"
	}
	return text
}
