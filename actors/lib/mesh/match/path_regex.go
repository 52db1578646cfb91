package match

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"

	"github.com/actor-consul/consul/messages/lazyregexp"
)

// Limits on the work and the result of TargetRegex.
const (
	maxRegexSteps = 20_000
	maxRegexBytes = 32 << 10
)

var errComplexRegex = errors.New("its regular expression is too complex to combine with another path condition")

// TargetRegex converts a regex for a path into one for the :path header, which includes the query. The result matches a request
// that starts with prefix, and whose path would match if rewrite replaced that prefix. It is "" if there can be no such request.
// steps measures the work that it took.
func TargetRegex(pathRegex, prefix, rewrite string) (text string, steps int, err error) {
	re, err := syntax.Parse(pathRegex, syntax.Perl)
	if err != nil {
		return "", 0, err
	}
	d, previous := &deriver{}, rune(-1)
	for _, r := range rewrite {
		d.next, d.context, previous = r, syntax.EmptyOpContext(previous, r), r
		re = d.derive(re)
	}
	if re != nil {
		d.write(re)
	}
	switch {
	case d.steps > maxRegexSteps, d.boundary && (d.end || endsInWord(prefix) != endsInWord(rewrite)):
		return "", d.steps, errComplexRegex
	case re == nil:
		return "", d.steps, nil
	}
	text = regexp.QuoteMeta(prefix) + d.text.String() + optionalQuery
	if _, err := syntax.Parse(text, syntax.Perl); err != nil || len(text) > maxRegexBytes || strings.Contains(text, `\x{`) {
		return "", d.steps, errComplexRegex
	}
	return text, d.steps, nil
}

const optionalQuery = `(?:\?.*)?`

func endsInWord(text string) bool { return text != "" && syntax.IsWordChar(rune(text[len(text)-1])) }

// deriver computes Brzozowski derivatives: the regex for what may follow a character. A nil regex matches nothing. After
// maxRegexSteps, its results are meaningless.
type deriver struct {
	next     rune
	context  syntax.EmptyOp // the assertions that hold before next
	steps    int
	text     strings.Builder // the result
	boundary bool            // the result tests a word boundary
	end      bool            // the result tests for the end of the path
}

func (d *deriver) exhausted() bool {
	d.steps++
	return d.steps > maxRegexSteps
}

func (d *deriver) derive(re *syntax.Regexp) *syntax.Regexp {
	if re == nil || d.exhausted() {
		return nil
	}
	var options []*syntax.Regexp
	switch re.Op {
	case syntax.OpLiteral, syntax.OpCharClass, syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return d.deriveCharacters(re)
	case syntax.OpStar, syntax.OpPlus:
		return concat(d.derive(re.Sub[0]), &syntax.Regexp{Op: syntax.OpStar, Sub: re.Sub})
	case syntax.OpRepeat:
		if re.Max == 0 {
			return nil
		}
		rest := &syntax.Regexp{Op: syntax.OpRepeat, Sub: re.Sub, Max: max(re.Max-1, -1)}
		if !d.matchesEmpty(re) {
			rest.Min = re.Min - 1
		}
		return concat(d.derive(re.Sub[0]), rest)
	case syntax.OpConcat:
		for i, sub := range re.Sub {
			d.steps += len(re.Sub) / 16 // concat copies them
			if options = append(options, concat(d.derive(sub), re.Sub[i+1:]...)); !d.matchesEmpty(sub) {
				break
			}
		}
	default: // an alternation, a group, an optional part, or an assertion
		for _, sub := range re.Sub {
			options = append(options, d.derive(sub))
		}
	}
	switch options = slices.DeleteFunc(options, func(o *syntax.Regexp) bool { return o == nil }); len(options) {
	case 0:
		return nil
	case 1:
		return options[0]
	}
	return &syntax.Regexp{Op: syntax.OpAlternate, Sub: options}
}

func (d *deriver) deriveCharacters(re *syntax.Regexp) *syntax.Regexp {
	first, rest := syntax.Inst{Rune: re.Rune}, &syntax.Regexp{Op: syntax.OpEmptyMatch}
	if re.Op == syntax.OpLiteral {
		if first = (syntax.Inst{Rune: re.Rune[:1], Arg: uint32(re.Flags)}); len(re.Rune) > 1 {
			rest = &syntax.Regexp{Op: syntax.OpLiteral, Flags: re.Flags, Rune: re.Rune[1:]}
		}
	}
	if re.Op == syntax.OpAnyChar || re.Op == syntax.OpAnyCharNotNL || first.MatchRune(d.next) {
		return rest
	}
	return nil
}

func concat(first *syntax.Regexp, rest ...*syntax.Regexp) *syntax.Regexp {
	switch {
	case first == nil || len(rest) == 0:
		return first
	case first.Op == syntax.OpEmptyMatch:
		return concat(rest[0], rest[1:]...)
	}
	return &syntax.Regexp{Op: syntax.OpConcat, Sub: append([]*syntax.Regexp{first}, rest...)}
}

// assertions lists the assertions that can hold before a character of a path.
var assertions = map[syntax.Op]syntax.EmptyOp{
	syntax.OpBeginLine: syntax.EmptyBeginLine, syntax.OpBeginText: syntax.EmptyBeginText,
	syntax.OpWordBoundary: syntax.EmptyWordBoundary, syntax.OpNoWordBoundary: syntax.EmptyNoWordBoundary,
}

// matchesEmpty reports whether a regex matches the empty string before the next character.
func (d *deriver) matchesEmpty(re *syntax.Regexp) bool {
	switch {
	case d.exhausted():
		return false
	case re.Op == syntax.OpEmptyMatch, re.Op == syntax.OpStar, re.Op == syntax.OpQuest, re.Op == syntax.OpRepeat && re.Min == 0:
		return true
	case re.Op == syntax.OpConcat:
		return !slices.ContainsFunc(re.Sub, func(sub *syntax.Regexp) bool { return !d.matchesEmpty(sub) })
	}
	return d.context&assertions[re.Op] != 0 || slices.ContainsFunc(re.Sub, d.matchesEmpty)
}

// write prints a regex so that it does not continue into the query, and $ is the end of the path. It calls Regexp.String only for
// literals and assertions, because that takes milliseconds for each wide character class.
func (d *deriver) write(re *syntax.Regexp) {
	if d.steps += len(re.Rune); d.exhausted() {
		return
	}
	switch re.Op {
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		d.text.WriteString(`[^?]`)
	case syntax.OpCharClass, syntax.OpNoMatch:
		d.text.WriteString(pathCharacters(re.Rune))
	case syntax.OpEndLine, syntax.OpEndText:
		d.end = true
		d.text.WriteString(optionalQuery + `\z`)
	case syntax.OpCapture, syntax.OpConcat: // a capture's name could appear twice
		for _, sub := range re.Sub {
			d.write(sub)
		}
	case syntax.OpAlternate, syntax.OpStar, syntax.OpPlus, syntax.OpQuest, syntax.OpRepeat:
		separator := "(?:"
		for _, sub := range re.Sub {
			d.text.WriteString(separator)
			d.write(sub)
			separator = "|"
		}
		d.text.WriteString(")" + quantifier(re))
	default:
		d.boundary = d.boundary || re.Op == syntax.OpWordBoundary || re.Op == syntax.OpNoWordBoundary
		if slices.Contains(re.Rune, '?') {
			d.text.WriteString(pathCharacters(nil))
		} else {
			d.text.WriteString(re.String())
		}
	}
}

var quantifiers = map[syntax.Op]string{syntax.OpStar: "*", syntax.OpPlus: "+", syntax.OpQuest: "?"}

func quantifier(re *syntax.Regexp) string {
	switch {
	case re.Op != syntax.OpRepeat:
		return quantifiers[re.Op]
	case re.Max < 0:
		return fmt.Sprintf("{%d,}", re.Min)
	}
	return fmt.Sprintf("{%d,%d}", re.Min, re.Max)
}

// pathCharacters returns a character class without the question mark. Envoy may compile regexes as Latin-1, where \x{100} is an
// error, so the class keeps either all non-ASCII characters or none. It lists NUL, which no path contains, so that it is never empty.
func pathCharacters(ranges []rune) string {
	var has [unicode.MaxASCII + 1]bool
	class, negated := []byte(`[\x00`), false
	for r := range slices.Chunk(ranges, 2) {
		for c := r[0]; c <= min(r[1], unicode.MaxASCII); c++ {
			has[c] = c != '?'
		}
		if r[0] <= unicode.MaxASCII+1 && r[1] == unicode.MaxRune {
			class, negated = []byte(`[^\x00`), true
		}
	}
	for c := 1; c < len(has); c++ {
		from := c
		for c < len(has) && has[c] != negated {
			c++
		}
		if c > from {
			class = fmt.Appendf(class, `\x%02x-\x%02x`, from, c-1)
		}
	}
	return string(class) + "]"
}

// wideRange matches a Unicode class, or the end of a range beyond ASCII. The parser may have to fold each of their characters.
var wideRange = lazyregexp.New(`\\[pP]|-(?:\\x\{|[^\x00-\x7f])`)

// RegexSteps estimates the work of compiling a regex, in the steps of TargetRegex.
func RegexSteps(regex string) int {
	steps := len(regex) + maxRegexSteps*len(wideRange().FindAllStringIndex(regex, -1))
	if re, err := syntax.Parse(regex, syntax.Perl); err == nil {
		steps += expandedSize(re)
	}
	return steps
}

func expandedSize(re *syntax.Regexp) int {
	size := 1
	if re.Op == syntax.OpLiteral {
		size = len(re.Rune)
	}
	for _, sub := range re.Sub {
		size += expandedSize(sub) * max(1, re.Min, re.Max)
	}
	return size
}
