package match

import (
	"errors"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
)

// Limits on the work and the result of TargetRegex.
const (
	maxRegexSteps = 20_000
	maxRegexBytes = 32 << 10
)

var errComplexRegex = errors.New("its regular expression is too complex to combine with another path condition")

// TargetRegex converts a regex for a path into one for the :path header, which includes the query. The result matches a request
// that starts with prefix, and whose path would match if rewrite replaced that prefix. It is "" if there can be no such request.
func TargetRegex(pathRegex, prefix, rewrite string) (string, error) {
	re, err := syntax.Parse(pathRegex, syntax.Perl)
	if err != nil {
		return "", err
	}
	d, previous := &deriver{}, rune(-1)
	for _, r := range rewrite {
		d.next, d.context, previous = r, syntax.EmptyOpContext(previous, r), r
		re = d.derive(re)
	}
	if re != nil {
		re = d.withinPath(re)
	}
	switch {
	case d.steps > maxRegexSteps, d.boundary && (d.end || endsInWord(prefix) != endsInWord(rewrite)):
		return "", errComplexRegex
	case re == nil:
		return "", nil
	}
	text := regexp.QuoteMeta(prefix) + `(?:` + re.String() + `)` + optionalQuery
	if _, err := syntax.Parse(text, syntax.Perl); err != nil || len(text) > maxRegexBytes || strings.Contains(text, `\x{`) {
		return "", errComplexRegex
	}
	return text, nil
}

const optionalQuery = `(?:\?.*)?`

func endsInWord(text string) bool { return text != "" && syntax.IsWordChar(rune(text[len(text)-1])) }

// deriver computes Brzozowski derivatives: the regex for what may follow a character. A nil regex matches nothing. After
// maxRegexSteps, its results are meaningless.
type deriver struct {
	next     rune
	context  syntax.EmptyOp // the assertions that hold before next
	steps    int
	boundary bool // the result tests a word boundary
	end      bool // the result tests for the end of the path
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

// withinPath returns a regex that does not continue into the query, and in which $ is the end of the path.
func (d *deriver) withinPath(re *syntax.Regexp) *syntax.Regexp {
	if d.steps += len(re.Rune); d.exhausted() {
		return re
	}
	switch re.Op {
	case syntax.OpLiteral:
		if slices.Contains(re.Rune, '?') {
			return pathCharacters(nil)
		}
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return pathCharacters([]rune{0, unicode.MaxRune})
	case syntax.OpCharClass, syntax.OpNoMatch:
		return pathCharacters(re.Rune)
	case syntax.OpEndLine, syntax.OpEndText:
		d.end = true
		end, _ := syntax.Parse(optionalQuery+`\z`, syntax.Perl)
		return end
	case syntax.OpCapture: // its name could appear twice
		return d.withinPath(re.Sub[0])
	default:
		d.boundary = d.boundary || re.Op == syntax.OpWordBoundary || re.Op == syntax.OpNoWordBoundary
	}
	changed := *re
	changed.Sub = nil
	for _, sub := range re.Sub {
		changed.Sub = append(changed.Sub, d.withinPath(sub))
	}
	return &changed
}

// pathCharacters returns a character class without the question mark. Envoy may compile regexes as Latin-1, where \x{100} is an
// error, so the class keeps either all non-ASCII characters or none. It includes NUL, which no path contains, so that neither an empty
// class nor an open-ended one is printed with such an escape.
func pathCharacters(ranges []rune) *syntax.Regexp {
	class := []rune{0, 0}
	add := func(from, to rune) {
		switch last := &class[len(class)-1]; {
		case from > to:
		case from <= *last+1:
			*last = to
		default:
			class = append(class, from, to)
		}
	}
	for r := range slices.Chunk(ranges, 2) {
		from, to := r[0], r[1]
		if from > unicode.MaxASCII+1 || to < unicode.MaxRune {
			to = min(to, unicode.MaxASCII)
		}
		add(from, min(to, '?'-1))
		add(max(from, '?'+1), to)
	}
	return &syntax.Regexp{Op: syntax.OpCharClass, Rune: class}
}
