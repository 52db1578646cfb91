package ui

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/wire"
)

// Problem is an error as a page shows it: what has failed, why, and what to do.
type Problem struct {
	Status              int // of the response
	Title, Text, Remedy string
	Code                string     // what to type or to copy for the remedy
	Login               bool       // another token may help
	Next                *menuEntry // a page that helps. Optional.
	Recovered           string     // replaces the problem of a form once the datacenter has a leader again. Optional.

	unknown bool // the text is that of the API: there is no explanation for it here
}

// Error implements error.
func (p *Problem) Error() string { return p.Title + ": " + p.Text }

// apiError is an answer of the API with an error status.
type apiError struct {
	method, path string
	status       int
	text         string
}

// Error implements error.
func (e *apiError) Error() string {
	return fmt.Sprintf("%s %s: %d %s", e.method, e.path, e.status, e.text)
}

// Unwrap lets errors.Is classify the response.
func (e *apiError) Unwrap() error { return wire.RemoteError(e.text) }

// notFound reports that the API has nothing at a path.
func notFound(err error) bool {
	var e *apiError
	return errors.As(err, &e) && e.status == http.StatusNotFound
}

// lacks is the end of an error about a missing right: "lacks permission 'service:read' on "web"".
var lacks = lazyregexp.New(`lacks permission '(\w+):(\w+)'(?: on "(.*?)")?`)

// lacking returns the submatches of lacks in a denial, and nil for any other error.
func lacking(err error) []string {
	return lacks().FindStringSubmatch(wire.TextFrom(err, wire.ErrPermissionDenied))
}

// accessOff explains that there are no tokens.
var accessOff = Problem{
	Status: http.StatusNotFound, Title: "ACLs are disabled", Text: "Any client that can reach an agent has full access. There are no tokens to log in with.",
	Remedy: "Enable ACLs in every agent's configuration, then create the first token:", Code: "acl { enabled = true default_policy = \"deny\" }\n\nconsul acl bootstrap",
}

// Errors of the API that come from packages which the web interface may not import.
var (
	errRestricted = wire.NewError("Access is restricted") // by http_config.allow_write_http_from
	errNoTraffic  = wire.NewError("the leader does not collect traffic figures")
	errNoUsage    = wire.NewError("no server reported its usage")
	errCutOff     = wire.NewError("Cannot reach the ")
	errNoServers  = wire.NewError(wire.ErrNoServers.Error())
	errUnchecked  = wire.NewError("token with AccessorID 'primary-dc-down'")
	errDiagnosed  = wire.NewErrorAfter(`(?s).*`, "`consul status`")
	errStaleIndex = wire.NewErrorAfter(`failed to [\w -]+ "", `, "index is stale")
)

// uncertain are the errors after which a write may have taken effect. The last ones are those of Consul's connections.
var uncertain = []error{
	messages.ErrOutcomeUnknown, messages.ErrLeadershipLost, messages.ErrCrashed, wire.NewError(timedOut), wire.NewError(context.DeadlineExceeded.Error()),
	wire.NewError("EOF"), wire.NewError("stream closed"), wire.NewError("i/o deadline reached"),
}

// known are the errors of the API with a remedy. The first match counts.
var known = []struct {
	err     error
	problem Problem
}{
	{wire.ErrACLDisabled, accessOff},
	{wire.NewErrorAfter(`Permission denied: (rpc error making call: )*`, "ACL bootstrap no longer allowed"), Problem{
		Title: "The ACL system is already bootstrapped", Text: "The first token can be created only once per cluster.",
		Remedy: "Log in with it, or with another token. If it is lost, this command explains how to reset it:", Code: "consul acl bootstrap", Login: true,
	}},
	{wire.ErrACLNotFound, Problem{Title: "The token does not exist", Text: "It was deleted, or it has expired.", Remedy: "Log in with another token.", Login: true}},
	{wire.ErrNoLeader, Problem{
		Title: "The datacenter has no leader", Text: "The servers have lost quorum, or an election is in progress.",
		Remedy: "This page retries automatically. If this persists, check which servers are missing:", Code: "consul members -status=failed",
	}},
	{wire.ErrNoDCPath, Problem{
		Title: "The datacenter cannot be reached", Text: "No server is known in that datacenter, or none responds.",
		Remedy: "See which servers this datacenter knows:", Code: "consul members -wan",
	}},
	{wire.ErrDCNotAvailable, Problem{
		Title: "The datacenter cannot be reached", Text: "None of its servers responds. This agent and the local datacenter are not affected.",
		Remedy: "Start its servers, or repair the network. This shows which have failed:", Code: "consul members -wan",
	}},
	{wire.NewError("Endpoint is blocked by agent configuration"), Problem{
		Title: "This endpoint is blocked", Text: "The agent's configuration blocks an API endpoint that this page needs.",
		Remedy: "Remove the path from this key:", Code: "http_config.block_endpoints",
	}},
	{wire.NewError("Connect must be enabled"), Problem{
		Title: "The service mesh is disabled", Text: "It has no certificates, and no proxy gets a configuration.", Remedy: "Enable it in the agent configuration:", Code: "connect { enabled = true }",
	}},
	{wire.NewError("peering must be enabled"), Problem{
		Title: "Peering is disabled", Text: "This cluster exchanges no services with others.", Remedy: "Enable it in the server configuration:", Code: "peering { enabled = true }",
	}},
	{errRestricted, Problem{
		Title: "Writes are not allowed from your address", Text: "The agent accepts writes only from certain networks, and your address is not in any of them.",
		Remedy: "Add the network to this key:", Code: "http_config.allow_write_http_from",
	}},
}

// explain returns the problem that a page shows for an error.
func explain(err error) *Problem {
	var p *Problem
	if errors.As(err, &p) {
		return p
	}
	var e *apiError
	if !errors.As(err, &e) {
		return &Problem{Status: http.StatusInternalServerError, Title: "The request failed", Text: err.Error()}
	}
	writes := e.method != http.MethodGet && e.status >= http.StatusInternalServerError
	if writes && slices.ContainsFunc(uncertain, func(target error) bool { return errors.Is(e, target) }) {
		return &Problem{
			Status: http.StatusServiceUnavailable, Title: "The change may or may not have been applied", Text: e.text,
			Remedy: "Check in another window, or repeat the change here.",
		}
	}
	if errors.Is(e, errCutOff) || errors.Is(e, errNoServers) || errors.Is(e, errUnchecked) || errors.Is(e, errDiagnosed) {
		return &Problem{
			Status: e.status, Title: "This agent cannot reach the servers", Text: e.text, Remedy: "Show the cause and the remedy on its machine:", Code: "consul status",
		}
	}
	if m := lacking(e); m != nil {
		return missingRight(m[1], m[2], m[3])
	}
	for _, k := range known {
		if errors.Is(e, k.err) && e.status != http.StatusNotFound { // "ACL not found" is then about another object
			p := k.problem
			p.Status = e.status
			return &p
		}
	}
	if errors.Is(e, errNoUsage) {
		return &Problem{Status: e.status, Title: "The servers' usage is unavailable", Text: e.text, Remedy: "Check the servers:", Code: "consul status"}
	}
	p = &Problem{Status: e.status, Title: "The agent rejected the request", Text: e.text, unknown: true}
	switch {
	case e.status == http.StatusNotFound:
		p.Title, p.Text = "Not found", "It does not exist, or you lack permission to read it."
	case e.status == http.StatusTooManyRequests, e.status == http.StatusServiceUnavailable, errors.Is(e, messages.ErrUnavailable):
		p.Title, p.Remedy = "The agent is temporarily unavailable", "Try again in a moment."
	case writes && e.status == http.StatusInternalServerError: // like Consul's, the API has that status for most invalid input
		p.Status = http.StatusUnprocessableEntity
	case e.status >= http.StatusInternalServerError:
		p.Title = "Internal agent error"
	}
	return p
}

// refused explains why the API did not make a change. The title says what the user wanted.
func refused(err error, title string) *Problem {
	p := explain(err)
	if p.unknown {
		p.Title = title
	}
	return p
}

// missingRight explains which right a token lacks, and the rule that grants it.
func missingRight(resource, access, name string) *Problem {
	p := &Problem{
		Status: http.StatusForbidden, Title: "Not allowed", Login: true,
		Text:   fmt.Sprintf("This requires the %s:%s permission, which your token lacks.", resource, access),
		Remedy: "Log in with another token, or add this rule to one of your policies:", Code: ruleFor(resource, access, name),
	}
	if name != "" {
		p.Text = fmt.Sprintf("This requires the %s:%s permission on %q, which your token lacks.", resource, access, name)
	}
	return p
}

// deniedChange turns the denial of a read that precedes a change into advice for the change itself. Writing intentions or ACL objects
// needs write on the same resource. Other errors are returned unchanged.
func deniedChange(err error) error {
	if m := lacking(err); m != nil && (m[1] == "intention" || m[1] == "acl") {
		return missingRight(m[1], "write", m[3])
	}
	return err
}
