package match

import (
	"fmt"
	"regexp/syntax"
	"slices"
	"strings"
)

// maxEscapedSize is the largest expandedSize of an expression whose ASCII characters also match their escapes. That multiplies the size
// of its program, and Envoy rejects a program with more than about 700,000 instructions.
const maxEscapedSize = 10_000

// CheckEscapable returns an error if a valid regular expression for a path is too large to also match escaped characters.
func CheckEscapable(regex string) error {
	if re, err := syntax.Parse(regex, syntax.Perl); err == nil && expandedSize(re) > maxEscapedSize {
		return fmt.Errorf("the regular expression %.100q expands to over %d elements, too many to also match escaped paths: "+
			"split it, or replace counted repetitions with + or *", regex, maxEscapedSize)
	}
	return nil
}

// regexSpellings makes each literal slash of a valid regular expression match any path separator, and each character or class match
// its escapes.
func regexSpellings(regex string) string {
	small := CheckEscapable(regex) == nil // only a stored rule can be larger
	tokens, folds := append(tokensOf(regex), "", "", ""), ignoresCase(regex)
	var spelled strings.Builder
	for i, digits := 0, 0; tokens[i] != ""; i++ { // digits counts the hex digits that a preceding % still needs
		token, members := tokens[i], membersOf(tokens[i], folds)
		switch escape := token + tokens[i+1] + tokens[i+2]; {
		case isNonASCIILiteral(token):
			token = "(?:" + literalSpellings(token) + ")"
		case members == "/":
			token = "(?:" + separatorPattern + ")"
		case token == nonASCII:
			token = `(?:(?:%(?:25)*[89a-fA-F][0-9a-fA-F])+)`
		case !small, members == "", repeatsOverEscapes(members, tokens[i+1]):
		case standsForCharacter(escape) && !isQuantifier(tokens[i+3]):
			token, members, i = literalSpellings(escape), "", i+2
		case digits > 0:
			token = "(?:" + token + "|(?i:" + token + ")|" + escapesOf(members) + ")"
		default:
			token = "(?:" + token + "|" + escapesOf(members) + ")"
		}
		if digits--; members == "%" {
			digits = 2
		}
		spelled.WriteString(token)
	}
	return spelled.String()
}

// standsForCharacter reports whether a text is an escape that a rule uses to name its character. An expression such as .*%2F.* is
// aimed at the escape itself, and must not match every slash.
func standsForCharacter(text string) bool {
	c, ok := escapedByte(text)
	return ok && len(text) == len("%00") && strings.IndexByte(`/\.%`, c) < 0
}

// repeatsOverEscapes reports whether a class and its quantifier already match any escape, as .* does.
func repeatsOverEscapes(members, quantifier string) bool {
	return (quantifier == "*" || quantifier == "+") &&
		!slices.ContainsFunc([]byte("%0123456789abcdefABCDEF"), func(c byte) bool { return strings.IndexByte(members, c) < 0 })
}

// membersOf returns the bytes that a token matches, in order. It returns "" unless the token is a character or a class.
func membersOf(token string, folds bool) string {
	re, err := syntax.Parse(token, syntax.Perl)
	if err != nil {
		return ""
	}
	class := syntax.Inst{Rune: re.Rune, Arg: uint32(re.Flags)}
	switch {
	case re.Op == syntax.OpAnyChar, re.Op == syntax.OpAnyCharNotNL:
		class.Rune = []rune{0, 0xff}
	case re.Op != syntax.OpCharClass && (re.Op != syntax.OpLiteral || len(re.Rune) > 1):
		return ""
	}
	var members []byte
	for c := range rune(0x100) {
		if lower := c | 0x20; class.MatchRune(c) || folds && 'a' <= lower && lower <= 'z' && class.MatchRune(c^0x20) {
			members = append(members, byte(c))
		}
	}
	return string(members)
}

// escapesOf returns a regular expression for the escape of any of some bytes.
func escapesOf(members string) string {
	digit := func(n byte) string { return string(slices.Compact(fmt.Appendf(nil, "%x%X", n, n))) }
	var second [16]string // the second digits for each first digit
	for _, c := range []byte(members) {
		second[c>>4] += digit(c & 15)
	}
	var options []string
	for n, low := range second {
		if low == "" || slices.Index(second[:], low) < n {
			continue
		}
		high := ""
		for other := range byte(len(second)) {
			if second[other] == low {
				high += digit(other)
			}
		}
		options = append(options, "["+high+"]["+low+"]")
	}
	return "%(?:25)*(?:" + strings.Join(options, "|") + ")"
}
