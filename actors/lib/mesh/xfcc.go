package mesh

import "strings"

// A mesh gateway replaces X-Forwarded-Client-Cert with one element that describes the caller's certificate:
//
//	By=…;Hash=…;Cert="…";Chain="…";Subject="…";URI=…;DNS=…
//
// The caller chooses its subject and its DNS names, so only the first URI field outside of quotes is its identity. ForwardedPattern and
// ForwardedURI implement the same grammar, for Envoy and for the built-in proxy.

// ForwardedPattern returns a regular expression that matches the header if the caller's identity matches the given pattern.
func ForwardedPattern(identity string) string {
	return `^(?:(?:By|Hash|Cert|Chain|Subject)=(?:"(?:[^"\\]|\\.)*"|[^;,"]*);)*URI=` + identity + `(?:;(?:DNS|URI)=.*|,By=[^;,]*;Hash=.*)?$`
}

// ForwardedURI returns the caller's identity, or "" if the header is malformed.
func ForwardedURI(header string) string {
	for {
		key, rest, _ := strings.Cut(header, "=")
		switch key {
		case "URI":
			return forwardedValue(rest)
		case "By", "Hash", "Cert", "Chain", "Subject":
		default:
			return ""
		}
		var ok bool
		if header, ok = strings.CutPrefix(skipValue(rest), ";"); !ok {
			return ""
		}
	}
}

// skipValue returns the text after the quoted or plain value at its start.
func skipValue(text string) string {
	if !strings.HasPrefix(text, `"`) {
		_, rest := cutPlain(text, `;,"`)
		return rest
	}
	for at := 1; at < len(text); at++ {
		switch text[at] {
		case '\\':
			at++
		case '"':
			return text[at+1:]
		}
	}
	return ""
}

// forwardedValue returns the URI at the start of a text. Envoy does not quote it, so a separator ends it only if a field follows.
func forwardedValue(text string) string {
	uri, rest := cutPlain(text, ";,")
	if next, ok := strings.CutPrefix(rest, ",By="); ok {
		if _, next = cutPlain(next, ";,"); strings.HasPrefix(next, ";Hash=") {
			return uri
		}
	}
	if rest == "" || strings.HasPrefix(rest, ";DNS=") || strings.HasPrefix(rest, ";URI=") {
		return uri
	}
	return ""
}

func cutPlain(text, separators string) (value, rest string) {
	if at := strings.IndexAny(text, separators); at >= 0 {
		return text[:at], text[at:]
	}
	return text, ""
}
