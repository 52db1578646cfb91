package match

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/consul/api"
)

// The actions of RequestNormalization, named as in Envoy.
const (
	rejectRequest       = "REJECT_REQUEST"
	unescapeAndRedirect = "UNESCAPE_AND_REDIRECT"
	unescapeAndForward  = "UNESCAPE_AND_FORWARD"
	dropHeader          = "DROP_HEADER"
)

var (
	escapedSlashActions = []string{"IMPLEMENTATION_SPECIFIC_DEFAULT", "KEEP_UNCHANGED", rejectRequest, unescapeAndRedirect, unescapeAndForward}
	underscoreActions   = []string{"ALLOW", rejectRequest, dropHeader}
)

// The reasons for which normalization rejects a request.
var (
	ErrInvalidPath  = errors.New("the path does not start with a slash, or contains a fragment or %00")
	ErrEscapedSlash = errors.New("the path contains an escaped slash, and PathWithEscapedSlashesAction is " + rejectRequest)
	ErrUnderscore   = errors.New("a header name contains an underscore, and HeadersWithUnderscoresAction is " + rejectRequest)
)

// Normalization is how a proxy rewrites a request before it authorizes and forwards it. The zero value is the default. The methods do
// what Envoy does with the same settings.
type Normalization api.RequestNormalizationMeshConfig

// HasNormalization reports whether a mesh config entry, which may be nil, has a RequestNormalization block.
func HasNormalization(entry *api.MeshConfigEntry) bool {
	return entry != nil && entry.HTTP != nil && entry.HTTP.Incoming != nil && entry.HTTP.Incoming.RequestNormalization != nil
}

func configured(entry *api.MeshConfigEntry) Normalization {
	if !HasNormalization(entry) {
		return Normalization{}
	}
	return Normalization(*entry.HTTP.Incoming.RequestNormalization)
}

// NormalizationOf returns the settings of a mesh config entry, which may be nil. An unknown action, which earlier versions stored
// without validation, becomes REJECT_REQUEST.
func NormalizationOf(entry *api.MeshConfigEntry) Normalization {
	n := configured(entry)
	if !validAction(n.PathWithEscapedSlashesAction, escapedSlashActions) {
		n.PathWithEscapedSlashesAction = rejectRequest
	}
	if !validAction(n.HeadersWithUnderscoresAction, underscoreActions) {
		n.HeadersWithUnderscoresAction = rejectRequest
	}
	return n
}

// CheckNormalization returns an error if a mesh config entry names an unknown action.
func CheckNormalization(entry *api.MeshConfigEntry) error {
	const format = "HTTP.Incoming.RequestNormalization.%s %q is invalid: use one of %s"
	switch n := configured(entry); {
	case !validAction(n.PathWithEscapedSlashesAction, escapedSlashActions):
		return fmt.Errorf(format, "PathWithEscapedSlashesAction", n.PathWithEscapedSlashesAction, strings.Join(escapedSlashActions, ", "))
	case !validAction(n.HeadersWithUnderscoresAction, underscoreActions):
		return fmt.Errorf(format, "HeadersWithUnderscoresAction", n.HeadersWithUnderscoresAction, strings.Join(underscoreActions, ", "))
	}
	return nil
}

func validAction(action string, known []string) bool {
	return action == "" || slices.Contains(known, action)
}

// Headers removes the headers whose names contain an underscore, or rejects them, if the settings say so.
func (n Normalization) Headers(h map[string][]string) error {
	if n.HeadersWithUnderscoresAction != rejectRequest && n.HeadersWithUnderscoresAction != dropHeader {
		return nil
	}
	for name := range h {
		if !strings.Contains(name, "_") {
			continue
		}
		if n.HeadersWithUnderscoresAction == rejectRequest {
			return ErrUnderscore
		}
		delete(h, name)
	}
	return nil
}

var unescapeSlashes = strings.NewReplacer("%2f", "/", "%2F", "/", "%5c", `\`, "%5C", `\`)

// Path normalizes a path as it was sent, without its query. If redirect is true, the client must be redirected to the result.
func (n Normalization) Path(raw string) (path string, redirect bool, err error) {
	if path = raw; !strings.HasPrefix(path, "/") || strings.Contains(path, "#") {
		return "", false, ErrInvalidPath
	}
	if action := n.PathWithEscapedSlashesAction; action == rejectRequest || action == unescapeAndRedirect || action == unescapeAndForward {
		if path = unescapeSlashes.Replace(raw); path != raw && action == rejectRequest {
			return "", false, ErrEscapedSlash
		}
		redirect = path != raw && action == unescapeAndRedirect
	}
	if !n.InsecureDisablePathNormalization {
		if strings.Contains(path, "%00") {
			return "", false, ErrInvalidPath
		}
		path = removeDotSegments(canonicalEscapes(stripDotParameters(path)))
	}
	if n.MergeSlashes {
		path = mergeSlashes(path)
	}
	return path, redirect, nil
}

func mergeSlashes(path string) string {
	if path != "/" && strings.Trim(path, "/") == "" {
		return "//" // Envoy keeps the first and the last slash, even with nothing between them
	}
	for strings.Contains(path, "//") {
		path = strings.ReplaceAll(path, "//", "/")
	}
	return path
}

// stripDotParameters turns the segments ".;x" and "..;x" into dot segments, which is how servlet containers read them.
func stripDotParameters(path string) string {
	if !strings.Contains(path, ".;") {
		return path
	}
	segments := strings.Split(path, "/")
	for i, segment := range segments {
		if name, _, _ := strings.Cut(segment, ";"); name == "." || name == ".." {
			segments[i] = name
		}
	}
	return strings.Join(segments, "/")
}

// removeDotSegments implements RFC 3986, section 5.2.4. Unlike path.Clean, it keeps empty segments.
func removeDotSegments(path string) string {
	if !strings.Contains(path, "/.") {
		return path
	}
	segments := strings.Split(path[1:], "/")
	kept := make([]string, 0, len(segments))
	for i, segment := range segments {
		if segment != "." && segment != ".." {
			kept = append(kept, segment)
			continue
		}
		if segment == ".." && len(kept) > 0 {
			kept = kept[:len(kept)-1]
		}
		if i == len(segments)-1 {
			kept = append(kept, "")
		}
	}
	return "/" + strings.Join(kept, "/")
}

// Unsafe lists the printable ASCII characters that a normalized path contains only in escaped form.
const Unsafe = "\"<>^`{|}"

// Escape percent-encodes spaces, control characters, non-ASCII bytes and the listed characters. Existing escapes stay.
func Escape(path, listed string) string {
	needed := func(c rune) bool { return c <= ' ' || c > '~' || strings.ContainsRune(listed, c) }
	if !strings.ContainsFunc(path, needed) {
		return path
	}
	var escaped []byte
	for _, c := range []byte(path) {
		if needed(rune(c)) {
			escaped = fmt.Appendf(escaped, "%%%02X", c)
		} else {
			escaped = append(escaped, c)
		}
	}
	return string(escaped)
}

// canonicalEscapes decodes escaped unreserved characters, escapes unsafe ones, and turns backslashes into slashes.
func canonicalEscapes(path string) string {
	path = Escape(strings.ReplaceAll(path, `\`, "/"), Unsafe)
	if !strings.Contains(path, "%") {
		return path
	}
	out := make([]byte, 0, len(path))
	for path != "" {
		c, rest := nextByte(path)
		if _, valid := escapedByte(path); c == '%' && !valid && formsEscape(rest) {
			out = append(out, "%25"...) // otherwise decoding "%%36%31" would create the escape "%61"
		} else {
			out = append(out, c)
		}
		path = rest
	}
	return string(out)
}

// formsEscape reports whether a text starts with two hex digits once its unreserved characters are decoded.
func formsEscape(text string) bool {
	escape := []byte{'%'}
	for text != "" && len(escape) < len("%00") {
		var c byte
		c, text = nextByte(text)
		escape = append(escape, c)
	}
	_, ok := escapedByte(string(escape))
	return ok
}

// nextByte returns the first byte of a non-empty text, decoded if it is an escaped unreserved character.
func nextByte(text string) (c byte, rest string) {
	if c, ok := escapedByte(text); ok && Unreserved(c) {
		return c, text[len("%00"):]
	}
	return text[0], text[1:]
}

// escapedByte decodes the escape at the start of a text.
func escapedByte(text string) (c byte, ok bool) {
	if len(text) < len("%00") || text[0] != '%' {
		return 0, false
	}
	n, err := strconv.ParseUint(text[1:3], 16, 8)
	return byte(n), err == nil
}

// Unreserved reports whether a character never needs escaping in a URI (RFC 3986, section 2.3).
func Unreserved(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '-' || c == '.' || c == '_' || c == '~'
}
