package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/ignored"
	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/wire"
)

// missingRight matches the text of an agent about a right that the token of a request lacks.
var missingRight = lazyregexp.New(`lacks permission '(\w+):(\w+)'(?: on "(.*?)"| on (all) names)?`)

// refusalAdvice returns what to do about a refused request, or "" if the error of the agent says all. The error does not say
// whether a key is a prefix, so the caller passes that.
func refusalAdvice(refused api.StatusError, keyIsPrefix bool) string {
	const giveToken = "Pass another token with -token, -token-file or " + api.HTTPTokenEnvName + "."
	text := refused.Body
	right := missingRight().FindStringSubmatch(text)
	switch {
	case strings.Contains(text, "HTTP request to an HTTPS server"):
		return "The agent serves HTTPS on that port: start the address with https://."
	case strings.Contains(text, "No path to datacenter"):
		return "No server of that datacenter is in the WAN pool. `consul catalog datacenters` lists the known ones, and `consul join -wan` adds another."
	case strings.Contains(text, "in a secondary datacenter"), strings.Contains(text, "`consul status`"):
		return ""
	case strings.Contains(text, "ACL support disabled"):
		return "Set acl.enabled = true and acl.default_policy on all servers, remove acl.enabled = false from this agent, and restart them."
	case strings.HasPrefix(text, "ACL system must be bootstrapped"):
		return "This cluster has no tokens yet. Run `consul acl bootstrap` once, and pass the token that it prints with -token."
	case text == "ACL not found":
		return "No token has this secret ID. " + giveToken
	case strings.Contains(text, "'primary-dc-down'"):
		return "The agent cannot reach a server to resolve the token. Run `consul status` for the reason."
	case strings.Contains(text, "Cannot reach the "):
		return "Run `consul status` for the cause and the remedy."
	case right == nil:
		return ""
	case right[4] != "", keyIsPrefix && right[1] == "key":
		rule := RuleFor(right[1], right[2]+"-prefix", right[3])
		advice := fmt.Sprintf("The token needs a policy with this rule, and no narrower rule that allows less: %s. %s", rule, giveToken)
		if right[4] == "" {
			advice += fmt.Sprintf(" `consul acl explain key:write-prefix %q` names such a rule.", right[3])
		}
		return advice
	default:
		return fmt.Sprintf("The token needs a policy with this rule: %s. %s", RuleFor(right[1], right[2], right[3]), giveToken)
	}
}

// plainResources are the resources of the rule language that have no names.
var plainResources = []string{"acl", "keyring", "mesh", "operator", "peering"}

// RuleFor returns the rule that gives a right.
func RuleFor(resource, access, name string) string {
	access, isPrefix := strings.CutSuffix(strings.ToLower(access), "-prefix")
	isIntention, suffix := strings.HasPrefix(resource, "intention"), ""
	if isIntention && name == "*" {
		isPrefix, name = true, ""
	}
	if isPrefix || access == "list" {
		suffix = "_prefix"
	}
	switch {
	case slices.Contains(plainResources, resource):
		return fmt.Sprintf("%s = %q", resource, access)
	case isIntention:
		return fmt.Sprintf("service%s %q { policy = \"read\", intentions = %q }", suffix, name, access)
	default:
		return fmt.Sprintf("%s%s %q { policy = %q }", resource, suffix, name, access)
	}
}

// NoticingTransport prints a warning when an agent has left out of an answer what the token may not
// see. Without it, a list of a token with few rights looks like that of an empty cluster. It also prints the agent's
// warnings about fields without effect.
type NoticingTransport struct {
	Next       http.RoundTripper
	UI         UI
	PrintsKeys bool        // the output may be meant as a backup, so even a list with keys gets a warning without a token
	noticed    atomic.Bool // the warning is printed once, and not after a refusal, whose error says more
}

// RoundTrip implements http.RoundTripper.
func (t *NoticingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := t.Next.RoundTrip(r)
	if err != nil {
		return answer, err
	}
	if answer.StatusCode >= http.StatusBadRequest {
		if answer.Body, err = rereadable(answer.Body, answer.Header.Get(wire.WouldBreakHeader)); err != nil {
			return nil, err
		}
	}
	for _, warning := range answer.Header.Values(ignored.Header) {
		t.UI.Warn("Warning: " + Printable(warning))
	}
	if answer.StatusCode == http.StatusForbidden {
		t.noticed.Store(true)
	}
	if warning := t.leftOut(r, answer); warning != "" && !t.noticed.Swap(true) {
		t.UI.Warn(warning)
	}
	return answer, nil
}

// errorBody is the body of a refusal. After it is closed it can be read again: some methods of the official
// client, such as ACL.PolicyDelete, close it before they look for the reason.
type errorBody struct{ *bytes.Reader }

// Close implements io.Closer.
func (b errorBody) Close() error {
	_, err := b.Seek(0, io.SeekStart)
	return err
}

// rereadable returns the same body, and behind it what the refused change would break.
func rereadable(body io.ReadCloser, broken string) (io.ReadCloser, error) {
	text, err := io.ReadAll(body)
	if broken != "" {
		text = append(text, wire.WouldBreak+broken...)
	}
	return errorBody{bytes.NewReader(text)}, errors.Join(err, body.Close())
}

// MayBeFiltered reports whether ACLs may have removed items from a response. Agents tell only the clients that have a token.
func MayBeFiltered(r *http.Request, answer *http.Response) bool {
	return isFiltered(answer) || r.Header.Get("X-Consul-Token") == "" && answer.Header.Get("X-Consul-Default-ACL-Policy") == "deny"
}

func isFiltered(answer *http.Response) bool {
	return answer.Header.Get("X-Consul-Results-Filtered-By-ACLs") == "true"
}

func listsKeys(r *http.Request) bool {
	return r.Method == http.MethodGet && (r.URL.Query().Has("recurse") || r.URL.Query().Has("keys"))
}

// isEmptyList reports whether a read has no results. The KV store reports that with status 404.
func isEmptyList(r *http.Request, answer *http.Response) bool {
	if answer.StatusCode == http.StatusNotFound {
		return listsKeys(r)
	}
	indented := answer.ContentLength == int64(len("[]\n")) && answer.Header.Get("Content-Type") == "application/json" // by a -dev agent
	return r.Method == http.MethodGet && answer.StatusCode == http.StatusOK && (answer.ContentLength == int64(len("[]")) || indented)
}

// leftOut returns the warning for a list that lacks items, or "".
func (t *NoticingTransport) leftOut(r *http.Request, answer *http.Response) string {
	const passToken = "pass one with -token, -token-file or " + api.HTTPTokenEnvName + "."
	switch {
	case isFiltered(answer):
		return "The list is incomplete: some results were filtered by ACLs."
	case MayBeFiltered(r, answer) && isEmptyList(r, answer):
		return "The list is empty, possibly because a token is required: " + passToken
	case MayBeFiltered(r, answer) && t.PrintsKeys && listsKeys(r) && answer.StatusCode == http.StatusOK:
		return "The list may omit keys that require a token: " + passToken
	default:
		return ""
	}
}
