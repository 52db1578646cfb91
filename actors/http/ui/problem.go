package ui

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// Problem is an error as a page shows it: what has failed, why, and what to do.
type Problem struct {
	Status              int // of the response
	Title, Text, Remedy string
	Code                string     // what to type or to copy for the remedy
	Login               bool       // another token may help
	Next                *menuEntry // a page that helps. Optional.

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

// notFound reports that the API has nothing at a path.
func notFound(err error) bool {
	var e *apiError
	return errors.As(err, &e) && e.status == http.StatusNotFound
}

// lacks is the end of an error about a missing right: "lacks permission 'service:read' on "web"".
var lacks = regexp.MustCompile(`lacks permission '(\w+):(\w+)'(?: on "(.*?)")?`)

// accessOff explains that there are no tokens.
var accessOff = Problem{
	Status: http.StatusNotFound, Title: "Access control is off", Text: "Everybody who reaches an agent may do everything. There are no tokens to log in with.",
	Remedy: "Turn it on in the configuration of every agent, and then create the first token:", Code: "acl { enabled = true default_policy = \"deny\" }\n\nconsul acl bootstrap",
}

// restricted is the error for a client that http_config.allow_write_http_from does not let write.
const restricted = "Access is restricted"

// known are the errors of the API with a remedy. The first that is in the text counts.
var known = []struct {
	text    string
	problem Problem
}{
	{wire.ErrACLDisabled.Error(), accessOff},
	{"ACL bootstrap no longer allowed", Problem{
		Title: "The first token exists already", Text: "It can be created once in the life of a cluster.",
		Remedy: "Log in with it, or with another token. If it is lost, this command names the steps to a new one:", Code: "consul acl bootstrap", Login: true,
	}},
	{"ACL not found", Problem{Title: "The token does not exist", Text: "It was deleted, or it has expired.", Remedy: "Log in with another token.", Login: true}},
	{"No cluster leader", Problem{
		Title: "The datacenter has no leader", Text: "Less than half of its servers can reach each other, or they are electing a leader now.",
		Remedy: "This page tries again by itself. If it lasts, see which servers are missing:", Code: "consul members -status=failed",
	}},
	{wire.ErrNoDCPath.Error(), Problem{
		Title: "The datacenter cannot be reached", Text: "No server of this name is known, or none answers.",
		Remedy: "See which servers this datacenter knows:", Code: "consul members -wan",
	}},
	{wire.ErrDCNotAvailable.Error(), Problem{
		Title: "The datacenter cannot be reached", Text: "None of its servers answers. This agent and its own datacenter work.",
		Remedy: "Start its servers, or repair the network. This shows which have failed:", Code: "consul members -wan",
	}},
	{"blocked by agent configuration", Problem{
		Title: "The agent does not serve this", Text: "Its configuration blocks a part of the API that this page needs.",
		Remedy: "Remove the path from this key:", Code: "http_config.block_endpoints",
	}},
	{"Connect must be enabled", Problem{
		Title: "The service mesh is off", Text: "It has no certificates, and no proxy gets a configuration.", Remedy: "Turn it on in the configuration of the agents:", Code: "connect { enabled = true }",
	}},
	{"peering must be enabled", Problem{
		Title: "Peering is off", Text: "This cluster exchanges no services with others.", Remedy: "Turn it on in the configuration of the servers:", Code: "peering { enabled = true }",
	}},
	{restricted, Problem{
		Title: "No changes from here", Text: "The agent accepts changes only from some networks, and your address is in none of them.",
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
		return &Problem{Status: http.StatusInternalServerError, Title: "This has failed", Text: err.Error()}
	}
	if m := lacks.FindStringSubmatch(e.text); m != nil {
		return missingRight(m[1], m[2], m[3])
	}
	for _, k := range known {
		if strings.Contains(e.text, k.text) && e.status != http.StatusNotFound { // "ACL not found" is then about another object
			p := k.problem
			p.Status = e.status
			return &p
		}
	}
	p = &Problem{Status: e.status, Title: "The agent refuses this", Text: e.text, unknown: true}
	switch {
	case e.status == http.StatusNotFound:
		p.Title, p.Text = "There is nothing here", "It does not exist, or no longer, or you may not read it."
	case e.status == http.StatusTooManyRequests, e.status == http.StatusServiceUnavailable:
		p.Title, p.Remedy = "The agent cannot answer now", "Try again in a moment."
	case e.status >= http.StatusInternalServerError:
		p.Title = "The agent has failed on this"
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
		Text:   fmt.Sprintf("This takes the right %s:%s, which you do not have.", resource, access),
		Remedy: "Log in with another token, or add this rule to a policy of yours:", Code: ruleFor(resource, access, name),
	}
	if name != "" {
		p.Text = fmt.Sprintf("This takes the right %s:%s on %q, which you do not have.", resource, access, name)
	}
	return p
}
