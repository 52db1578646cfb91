package match

import (
	"errors"
	"net/url"
	"strings"
)

// ParseTarget is url.ParseRequestURI, but also accepts a path with a percent sign that starts no escape, such as /sale/100%.
func ParseTarget(target string) (*url.URL, error) {
	u, err := url.ParseRequestURI(target)
	if err == nil || !errors.As(err, new(url.EscapeError)) {
		return u, err
	}
	path, _, _ := strings.Cut(target, "?")
	escaped, again := url.ParseRequestURI(strings.ReplaceAll(path, "%", "%25") + target[len(path):])
	if again != nil || strings.Contains(escaped.Host, "%") {
		return nil, err
	}
	escaped.RawPath = escaped.Path // decoding has undone the replacement
	return escaped, nil
}

// RawPath returns a path as the client sent it. URL.EscapedPath does not: it encodes the decoded path again if the original has a
// character such as "|", which turns %2F into a slash.
func RawPath(u *url.URL) string {
	if u.RawPath != "" {
		return u.RawPath
	}
	return u.EscapedPath()
}

// RawTarget returns the raw path with the query.
func RawTarget(u *url.URL) string {
	if u.RawQuery == "" && !u.ForceQuery {
		return RawPath(u)
	}
	return RawPath(u) + "?" + u.RawQuery
}

// ParseQuery splits a query as Envoy's router does: only at "&", and without decoding names or values.
func ParseQuery(raw string) map[string][]string {
	if raw == "" {
		return nil
	}
	query := map[string][]string{}
	for parameter := range strings.SplitSeq(raw, "&") {
		name, value, _ := strings.Cut(parameter, "=")
		query[name] = append(query[name], value)
	}
	return query
}
