// Package unmatchable finds the conditions of L7 intentions that no request can meet. The servers accept them, as Consul's do, but a deny
// with such a condition protects nothing. The web interface rejects them, and the CLI warns.
package unmatchable

import (
	"cmp"
	"fmt"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"
	"golang.org/x/net/http/httpguts"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
)

// Check knows how the proxies normalize requests.
type Check struct{ normalization match.Normalization }

// Under returns the check for a mesh config entry, which may be nil.
func Under(mesh *api.MeshConfigEntry) Check { return Check{match.NormalizationOf(mesh)} }

// Permission returns a reason for each condition of a permission that cannot match.
func (c Check) Permission(p *api.IntentionPermission) []string {
	if p == nil || p.HTTP == nil {
		return nil
	}
	reasons := []string{c.Path(p.HTTP)}
	for _, h := range p.HTTP.Header {
		reasons = append(reasons, c.Header(h))
	}
	return slices.DeleteFunc(reasons, func(reason string) bool { return reason == "" })
}

// Trimmed removes the whitespace that HTTP strips from a header value. The space in the prefix "Bearer " stays.
func Trimmed(h api.IntentionHTTPHeaderPermission) api.IntentionHTTPHeaderPermission {
	const spaces = " \t"
	h.Exact, h.Prefix, h.Suffix = strings.Trim(h.Exact, spaces), strings.TrimLeft(h.Prefix, spaces), strings.TrimRight(h.Suffix, spaces)
	return h
}

var pseudoHeaders = []string{":authority", ":method", ":path", ":scheme"}

// Header returns why no request has a header, or "".
func (c Check) Header(h api.IntentionHTTPHeaderPermission) string {
	switch value := cmp.Or(h.Exact, h.Prefix, h.Suffix, h.Contains); {
	case h.Name == "": // the servers' validation reports it
		return ""
	case !httpguts.ValidHeaderFieldName(h.Name) && !slices.Contains(pseudoHeaders, h.Name):
		return fmt.Sprintf("No request has a header named %q. Enter the name without spaces or a colon, such as x-team, or one of %s", h.Name, strings.Join(pseudoHeaders, ", "))
	case !c.keepsHeader(h.Name):
		return fmt.Sprintf("The mesh config entry's HeadersWithUnderscoresAction removes or rejects the header %q before intentions apply. Use a name without underscores", h.Name)
	case h != Trimmed(h):
		return fmt.Sprintf("HTTP strips the spaces around a header value, so it never matches %q. Remove them", value)
	case !httpguts.ValidHeaderFieldValue(value):
		return fmt.Sprintf("A header value cannot contain the control characters in %q. Remove them", value)
	}
	return ""
}

func (c Check) keepsHeader(name string) bool {
	headers := map[string][]string{name: nil}
	return c.normalization.Headers(headers) == nil && len(headers) > 0
}

// Path returns why no request has the path in a permission, or "".
func (c Check) Path(p *api.IntentionHTTPPermission) string {
	path := cmp.Or(p.PathExact, p.PathPrefix, p.PathRegex)
	switch {
	case path != strings.TrimSpace(path):
		return fmt.Sprintf("The path %q begins or ends with a space, so it does not match %q. Remove the space", path, strings.TrimSpace(path))
	case path == p.PathRegex && path != "" && !c.regexMatchesSomePath(path):
		return "The regex " + path + " matches no path. It must match the whole path, which begins with / and excludes the query and the fragment. " +
			"Write spaces and other special characters percent-encoded, such as %20"
	case path == p.PathRegex || !strings.HasPrefix(path, "/"): // the servers' validation reports a missing slash
		return ""
	case strings.Contains(path, "?"):
		return fmt.Sprintf("The path %q contains a query, but proxies match the path without it. Remove the query, or write %%3F for a question mark in the path", path)
	case strings.Contains(path, "#"):
		return fmt.Sprintf("The path %q contains a fragment, which clients do not send. Remove the fragment, or write %%23 for a # in the path", path)
	case strings.HasSuffix(path, "*") || strings.Contains(path, "/*"):
		return fmt.Sprintf("The * in the path %q is not a wildcard, and matches only itself. Use the prefix %q, or a regex", path, path[:strings.Index(path, "*")])
	}
	rule, more := &api.IntentionHTTPPermission{PathExact: path}, ""
	if p.PathExact == "" {
		rule, more = &api.IntentionHTTPPermission{PathPrefix: path}, "x" // the prefix /a/. matches /a/.x
	}
	seen, _, err := c.normalization.Path(strings.ReplaceAll(path, " ", "%20") + more)
	if err != nil {
		return fmt.Sprintf("Proxies reject requests for %q before intentions apply: %v. Enter another path", path, err)
	}
	if !match.Granting(&api.IntentionPermission{HTTP: rule}, c.normalization).Matcher().Matches(&match.Request{Path: seen}) {
		seen = strings.TrimSuffix(seen, more)
		return fmt.Sprintf("Proxies see a request for %q as %q. Enter that path instead", path, seen)
	}
	return ""
}

// regexMatchesSomePath searches a regular expression's automaton for a match that begins with a slash and has only characters that
// occur in paths. It ignores assertions such as \b, so it errs towards true. Invalid expressions are left to the servers' validation.
func (c Check) regexMatchesSomePath(regex string) bool {
	parsed, err := syntax.Parse(regex, syntax.Perl)
	if err != nil {
		return true
	}
	program, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		return true
	}
	type position struct {
		pc         uint32
		afterSlash bool
	}
	visited := map[position]bool{}
	for open := []position{{pc: uint32(program.Start)}}; len(open) > 0; open = open[1:] {
		at := open[0]
		if visited[at] {
			continue
		}
		visited[at] = true
		switch step := &program.Inst[at.pc]; step.Op {
		case syntax.InstMatch:
			if at.afterSlash {
				return true
			}
		case syntax.InstAlt, syntax.InstAltMatch:
			open = append(open, position{step.Out, at.afterSlash}, position{step.Arg, at.afterSlash})
		case syntax.InstCapture, syntax.InstEmptyWidth, syntax.InstNop:
			open = append(open, position{step.Out, at.afterSlash})
		default:
			if step.MatchRune('/') || at.afterSlash && c.occursInPaths(step) {
				open = append(open, position{step.Out, true})
			}
		}
	}
	return false
}

// occursInPaths reports whether an instruction matches a character that a proxy can see in a path.
func (c Check) occursInPaths(step *syntax.Inst) bool {
	excluded := "?#"
	if !c.normalization.InsecureDisablePathNormalization {
		excluded += match.Unsafe + `\`
	} else if slices.ContainsFunc(step.Rune, func(r rune) bool { return r > '~' }) {
		return true
	}
	for r := '!'; r <= '~'; r++ {
		if !strings.ContainsRune(excluded, r) && step.MatchRune(r) {
			return true
		}
	}
	return false
}
