package match

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/lazyregexp"
)

// Envoy matches a regular expression against bytes, and reads the expression itself as bytes (Latin-1). Matcher does the same. A
// non-ASCII character is several bytes, so it works as a literal, but not in a class, before a quantifier, or without regard to case.
// New rules must not use it there. In stored rules, such a token is widened if it counts against the caller, and otherwise narrowed.

const (
	nonASCII  = `[^\x00-\x7f]`
	multibyte = `[\xc0-\xff][\x80-\xbf]+` // one character in UTF-8
)

// latin1 converts each byte to a character.
func latin1(text string) string {
	if isASCII(text) {
		return text
	}
	wide := make([]byte, 0, 2*len(text))
	for _, c := range []byte(text) {
		wide = utf8.AppendRune(wide, rune(c))
	}
	return string(wide)
}

func isASCII(text string) bool {
	for _, c := range []byte(text) {
		if c >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

// namesNonASCII matches a token with a non-ASCII character, an escape for one, or a Unicode class.
var namesNonASCII = lazyregexp.New(`(?s)^(?:[^\\]|\\.)*?(?:` + nonASCII +
	`|\\(?:[pP]|x[89a-fA-F]|x\{0*(?:[89a-fA-F]|[1-9a-fA-F][[:xdigit:]])[[:xdigit:]]|[2-7][0-7]{2}))`)

func isNonASCIILiteral(token string) bool { return token[0] >= utf8.RuneSelf }

func isNonASCIIClass(token string) bool {
	return (token[0] == '[' || token[0] == '\\') && namesNonASCII().MatchString(token)
}

// ignoresCase reports whether any part of a regular expression has the flag i.
func ignoresCase(regex string) bool {
	return slices.ContainsFunc(tokensOf(regex), func(token string) bool {
		enabled, _, _ := strings.Cut(token, "-")
		return strings.HasPrefix(token, "(?") && !strings.HasSuffix(token, ">") && strings.Contains(enabled, "i")
	})
}

// casesOf returns a character, followed by its other cases.
func casesOf(character string) []string {
	first, _ := utf8.DecodeRuneInString(character)
	cases := []string{character}
	for c := unicode.SimpleFold(first); c != first; c = unicode.SimpleFold(c) {
		cases = append(cases, string(c))
	}
	return cases
}

// CheckCharacters returns an error if the proxies cannot match the non-ASCII characters of a valid regular expression as it is written.
func CheckCharacters(regex string) error {
	const format = "the regular expression %.100q %s, but proxies match bytes, not UTF-8 characters: %s"
	tokens, folds := append(tokensOf(regex), ""), ignoresCase(regex)
	for i, token := range tokens[:len(tokens)-1] {
		switch {
		case isNonASCIIClass(token):
			return fmt.Errorf(format, regex, "has the non-ASCII class or escape "+token, `list the characters as in (ä|ö), or match all of them with `+nonASCII+"+")
		case !isNonASCIILiteral(token):
		case isQuantifier(tokens[i+1]):
			return fmt.Errorf(format, regex, "has a quantifier after "+token, "write ("+token+") instead")
		case folds && len(casesOf(token)) > 1:
			return fmt.Errorf(format, regex, "ignores the case of "+token, "match case, and write ("+strings.Join(casesOf(token), "|")+")")
		}
	}
	return nil
}

// CheckPermissionCharacters is CheckCharacters for all regular expressions of a permission, which may be nil. If the permission restricts
// requests, it includes CheckEscapable.
func CheckPermissionCharacters(p *api.IntentionPermission) error {
	if p == nil || p.HTTP == nil {
		return nil
	}
	err := CheckCharacters(p.HTTP.PathRegex)
	if p.Action != api.IntentionActionAllow || p.JWT != nil {
		err = cmp.Or(err, CheckEscapable(p.HTTP.PathRegex))
	}
	for _, h := range p.HTTP.Header {
		err = cmp.Or(err, CheckCharacters(valueOf(h).Regex))
	}
	return err
}

// widenCharacters returns a regular expression that also matches, as bytes, every text that the original matches as characters.
func widenCharacters(regex string) string {
	folds := ignoresCase(regex)
	return replaceTokens(regex, func(token, next string) string {
		switch {
		case isNonASCIILiteral(token) && folds:
			return "(?-i:" + strings.Join(casesOf(token), "|") + ")"
		case isNonASCIILiteral(token):
			return "(?:" + token + ")"
		case isNonASCIIClass(token):
			return "(?:" + token + "|" + nonASCII + "|" + multibyte + ")"
		case next != "*" && next != "+" && isWildcard(token):
			return "(?:" + token + "|" + multibyte + ")"
		}
		return token
	})
}

// isWildcard reports whether a token that names only ASCII characters matches all others, as . and [^a] do.
func isWildcard(token string) bool {
	if token[0] != '[' {
		return slices.Contains([]string{".", `\D`, `\S`, `\W`}, token)
	}
	matched, _ := regexp.MatchString(token, "é")
	return matched
}

// NarrowCharacters returns a regular expression that passes CheckCharacters unchanged. In any other, it reduces each non-ASCII class
// to its ASCII members, and matches non-ASCII characters only in the case in which they are written.
func NarrowCharacters(regex string) string {
	if CheckCharacters(regex) == nil {
		return regex
	}
	folds := ignoresCase(regex)
	return replaceTokens(regex, func(token, _ string) string {
		switch {
		case isNonASCIILiteral(token):
			return "(?-i:" + token + ")"
		case isNonASCIIClass(token):
			return asciiMembers(token, folds)
		}
		return token
	})
}

// asciiMembers returns the ASCII part of a class. It lists NUL, which no request contains, so that it is never empty.
func asciiMembers(class string, folds bool) string {
	members := []byte(`[\x00`)
	plain, err := regexp.Compile(class)
	folded := plain
	if folds && err == nil { // (?i)[^a] excludes A
		folded, err = regexp.Compile("(?i)" + class)
	}
	for c := rune(1); c < utf8.RuneSelf && err == nil; c++ {
		if plain.MatchString(string(c)) && folded.MatchString(string(c)) {
			members = fmt.Appendf(members, `\x%02x`, c)
		}
	}
	return string(members) + "]"
}
