package match

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"
)

// Normalization leaves some spellings alone because services disagree about them: //admin, /admin;x, /a%2Fb, %40 for @, double
// escaping. The proxy forwards these unchanged, so a deny must match all of them. The patterns use only syntax that RE2 and Go share.
const (
	slashPattern     = `(?:/|%(?:25)*(?:2[fF]|5[cC]))`
	dotPattern       = `(?:\.|%(?:25)*2[eE])`
	semicolonPattern = `(?:;|%(?:25)*3[bB])`
	parameterPattern = `(?:` + semicolonPattern + `[^/]*)?`
	separatorPattern = `(?:` + parameterPattern + slashPattern + `)+`

	hiddenDotSegment = `.*` + slashPattern + dotPattern + `{1,2}(?:(?:` + slashPattern + `|` + semicolonPattern + `).*)?`
)

// HiddenDotSegment matches a normalized path in which a service could still find "." or "..", such as /pub/..%2Fadmin. No rule can
// tell where such a path leads.
func HiddenDotSegment() *Condition { return &Condition{Path: Text{Regex: hiddenDotSegment}} }

// anySpelling widens a path condition to the spellings that normalization leaves alone.
func anySpelling(path Text) Text {
	switch {
	case path.Exact != "":
		return Text{Regex: literalSpellings(path.Exact) + parameterPattern}
	case path.Prefix != "" && path.Prefix != "/":
		return Text{Regex: literalSpellings(path.Prefix) + ".*"}
	case path.Regex != "":
		return Text{Regex: between("", regexSpellings(path.Regex), parameterPattern)}
	}
	return path
}

func literalSpellings(path string) string {
	if decoded, err := url.PathUnescape(path); err == nil {
		path = decoded
	}
	var pattern strings.Builder
	for _, c := range []byte(path) {
		switch {
		case c == '/' || c == '\\':
			pattern.WriteString(separatorPattern)
		case c <= ' ' || c > '~':
			pattern.WriteString("%(?:25)*" + HexPattern(c))
		default:
			pattern.WriteString("(?:" + regexp.QuoteMeta(string(rune(c))) + "|%(?:25)*" + HexPattern(c) + ")")
		}
	}
	return pattern.String()
}

// HexPattern returns a regular expression for the two hex digits of a byte, in either case.
func HexPattern(c byte) string {
	digit := func(n byte) string {
		if n < 10 {
			return fmt.Sprintf("%d", n)
		}
		return fmt.Sprintf("[%x%X]", n, n)
	}
	return digit(c>>4) + digit(c&15)
}

// LeavesRewrite returns a regular expression for the targets, with their query, that have ".." as a segment once their prefix is
// rewritten. With /v1 rewritten to /api/, both /v1/../x and /v1../x would lead out of /api/.
func LeavesRewrite(prefix, rewrite string) string {
	const slash = `(?:` + slashPattern + `|\\)`
	before := `(?:[^?]*` + slash + `)`
	if strings.HasSuffix(rewrite, "/") {
		before += "?"
	}
	return `(?i:` + regexp.QuoteMeta(prefix) + `)` + before + dotPattern + `{2}(?:(?:` + slash + `|` + semicolonPattern + `|[?#]).*)?`
}
