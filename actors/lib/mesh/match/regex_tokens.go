package match

import (
	"regexp"
	"strings"

	"github.com/actor-consul/consul/messages/lazyregexp"
)

// regexToken matches one token of a valid regular expression: quoted text, an escape, a character class, the start of a group with
// flags or a name, a counted repetition, or a single character.
var regexToken = lazyregexp.New(`(?s)\\Q.*?(?:\\E|$)|\\[pPx]\{[^}]*\}|\\[pP].|\\x..|\\[0-7]{1,3}|\\.|` +
	`\[\^?\]?(?:\[:\^?[a-z]+:\]|\\.|[^\]])*\]|\(\?(?:P?<\w+>|[a-zA-Z-]*[:)])|\{\d+(?:,\d*)?\}|.`)

// tokensOf splits a valid regular expression. Quoted text becomes one token for each character.
func tokensOf(regex string) (tokens []string) {
	for _, token := range regexToken().FindAllString(regex, -1) {
		quoted, isQuoted := strings.CutPrefix(token, `\Q`)
		if !isQuoted {
			tokens = append(tokens, token)
			continue
		}
		for _, c := range strings.TrimSuffix(quoted, `\E`) {
			tokens = append(tokens, regexp.QuoteMeta(string(c)))
		}
	}
	return tokens
}

func isQuantifier(token string) bool { return token != "" && strings.Contains("*+?{", token[:1]) }

// replaceTokens rewrites each token of a valid regular expression. next is the following token, or "".
func replaceTokens(regex string, replace func(token, next string) string) string {
	var replaced strings.Builder
	tokens := append(tokensOf(regex), "")
	for i, token := range tokens[:len(tokens)-1] {
		replaced.WriteString(replace(token, tokens[i+1]))
	}
	return replaced.String()
}

// group puts a valid regular expression in parentheses. It expands quoted text, because a trailing \Q would quote the parenthesis.
func group(regex string) string {
	if strings.Contains(regex, `\Q`) {
		regex = strings.Join(tokensOf(regex), "")
	}
	return "(?:" + regex + ")"
}

// between lets two optional patterns precede and follow a regular expression. An anchor still refers to the whole text, so it gets its
// own copy of the pattern. Removing it would change an expression such as /admin(/|$).*.
func between(before, regex, after string) string {
	return before + group(replaceTokens(regex, func(token, _ string) string {
		switch token {
		case "^", `\A`:
			return "(?:" + token + before + ")"
		case "$", `\z`:
			return "(?:" + after + token + ")"
		}
		return token
	})) + after
}

// anyCase also matches a regular expression without regard to case. The flag alone would narrow a class such as [^a-z].
func anyCase(regex string) string {
	unnamed := replaceTokens(regex, func(token, _ string) string {
		if strings.HasPrefix(token, "(?") && strings.HasSuffix(token, ">") { // a group's name must be unique
			return "(?:"
		}
		return token
	})
	return group(unnamed) + "|(?i:" + unnamed + ")"
}
