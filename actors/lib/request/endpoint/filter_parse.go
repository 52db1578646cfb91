package endpoint

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/go-bexpr/grammar"
	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/actor-consul/consul/messages/lazyregexp"
)

// The limits of a filter expression: its length in bytes, the nesting depth of parentheses and "not", and the parser steps for one
// comparison.
const (
	MaxFilterLength = 8 << 10
	maxFilterDepth  = 100
	maxFilterSteps  = 1 << 18
)

// parser handles "and", "or", "not" and parentheses. It uses go-bexpr's grammar only for comparisons, because that grammar takes four times
// as long with each level of parentheses.
type parser struct {
	text  string
	at    int // the offset of the unparsed input
	depth int
}

// Patterns for the parts of an expression, anchored at the start of the unparsed input.
var (
	spaces     = lazyregexp.New(`^[ \t\r\n]*`)
	notWord    = lazyregexp.New(`^not[ \t\r\n]+`)
	andWord    = lazyregexp.New(`^[ \t\r\n]+and[ \t\r\n]+`)
	orWord     = lazyregexp.New(`^[ \t\r\n]+or[ \t\r\n]+`)
	collection = lazyregexp.New(`^(any|all)[ \t\r\n][^{]*\{`)
	comparison = sync.OnceValue(comparisonPattern)
)

// comparisonPattern returns a pattern that matches one whole comparison. It captures the operands and the word "in".
func comparisonPattern() *regexp.Regexp {
	const (
		text    = "\"[^\"]*\"|`[^`]*`"
		number  = `-?[0-9]+(?:\.[0-9]+)?`
		name    = `[a-zA-Z][a-zA-Z0-9_/]*`
		operand = `(` + text + `|` + number + `|` + name + `(?:\.` + name + `|\.[0-9]+|\[ *(?:` + text + `) *\])*)`
		after   = `(?: *(?:==|!=) *| +(?:not +)?(?:contains|matches) +)` + operand
		before  = ` +(?:not +)?(in) +` + operand
		alone   = ` +is +(?:not +)?(?:empty|nil)`
	)
	return regexp.MustCompile(strings.ReplaceAll(`^`+operand+`(?:`+after+`|`+before+`|`+alone+`)`, " ", `[ \t\r\n]`))
}

func parseFilter(text string) (grammar.Expression, error) {
	if len(text) > MaxFilterLength {
		return nil, fmt.Errorf("the expression has %d bytes, the limit is %d", len(text), MaxFilterLength)
	}
	p := &parser{text: text}
	p.skip(spaces())
	e, err := p.or()
	if err != nil {
		return nil, err
	}
	if p.skip(spaces()); p.at < len(text) {
		return nil, p.expected(`"and", "or" or the end of the expression. A value that is not only letters, digits and _ needs quotes`)
	}
	return e, nil
}

// skip consumes the input that matches a pattern, and reports whether it consumed any.
func (p *parser) skip(what *regexp.Regexp) bool {
	found := what.FindString(p.text[p.at:])
	p.at += len(found)
	return found != ""
}

func (p *parser) or() (grammar.Expression, error) {
	return p.chain(orWord(), grammar.BinaryOpOr, p.and)
}

func (p *parser) and() (grammar.Expression, error) {
	return p.chain(andWord(), grammar.BinaryOpAnd, p.not)
}

// chain parses a sequence of operands joined by one operator.
func (p *parser) chain(word *regexp.Regexp, op grammar.BinaryOperator, operand func() (grammar.Expression, error)) (grammar.Expression, error) {
	var operands []grammar.Expression
	for len(operands) == 0 || p.skip(word) {
		e, err := operand()
		if err != nil {
			return nil, err
		}
		operands = append(operands, e)
	}
	e := operands[len(operands)-1]
	for _, left := range slices.Backward(operands[:len(operands)-1]) {
		e = &grammar.BinaryExpression{Left: left, Operator: op, Right: e}
	}
	return e, nil
}

func (p *parser) not() (grammar.Expression, error) {
	if p.depth++; p.depth > maxFilterDepth {
		return nil, p.errorf("the expression nests deeper than %d levels", maxFilterDepth)
	}
	defer func() { p.depth-- }()
	begin := p.at
	if !p.skip(notWord()) {
		return p.group()
	}
	operand, err := p.not()
	if err == nil {
		return &grammar.UnaryExpression{Operator: grammar.UnaryOpNot, Operand: operand}, nil
	}
	stopped := p.at
	p.at = begin
	if e, ok := p.compare(); ok {
		return e, nil // "not in Tags" asks for the tag "not"
	}
	p.at = stopped
	return nil, err
}

// group parses a comparison, or an expression in parentheses.
func (p *parser) group() (grammar.Expression, error) {
	if !strings.HasPrefix(p.text[p.at:], "(") {
		if e, ok := p.compare(); ok {
			return e, nil
		}
		return nil, p.noComparison()
	}
	begin := p.at
	p.at++
	p.skip(spaces())
	e, err := p.or()
	if err != nil {
		return nil, err
	}
	if p.skip(spaces()); p.at == len(p.text) {
		p.at = begin
		return nil, p.errorf(`rule "grouping": Unmatched parentheses`)
	}
	if p.text[p.at] != ')' {
		return nil, p.expected(`")", "and" or "or". A value that is not only letters, digits and _ needs quotes`)
	}
	p.at++
	return e, nil
}

// compare parses a comparison, if there is one.
func (p *parser) compare() (grammar.Expression, bool) {
	rest := p.text[p.at:]
	found := comparison().FindStringSubmatchIndex(rest)
	if found == nil {
		return nil, false
	}
	text := rest[:found[1]]
	value := found[4] // the second operand; -1: there is none
	if found[6] >= 0 {
		value = found[2] // the operand before "in"
	}
	if value >= 0 && strings.HasPrefix(text[value:], `"/`) {
		text = text[:value] + `"\x2f` + text[value+2:] // or go-bexpr takes it for a JSON pointer, and drops the slash
	}
	match := parseComparison(text)
	if match == nil {
		return nil, false
	}
	p.at += found[1]
	return match, true
}

// The limits of parsedComparisons: its entries, and the length of an entry's text in bytes.
const maxParsed, maxParsedLength = 1024, 256

// parsedComparisons holds the latest results of parseComparison. Clients repeat their filters, and go-bexpr's grammar takes a third of
// the server's time for a small read.
var parsedComparisons, _ = lru.New[string, *grammar.MatchExpression](maxParsed) // fails only for a size below 1

// parseComparison returns nil if the text is not a comparison. The result is shared, and must not be modified.
func parseComparison(text string) *grammar.MatchExpression {
	if match, ok := parsedComparisons.Get(text); ok {
		return match
	}
	e, err := grammar.Parse("", []byte(text), grammar.MaxExpressions(maxFilterSteps))
	match, ok := e.(*grammar.MatchExpression)
	if err != nil || !ok {
		return nil
	}
	if len(text) <= maxParsedLength {
		parsedComparisons.Add(strings.Clone(text), match) // text is a part of a longer expression
	}
	return match
}

// noComparison returns go-bexpr's error for the unparsed input.
func (p *parser) noComparison() error {
	if collection().MatchString(p.text[p.at:]) {
		return errors.New("any and all are not supported; a selector through a list, such as Checks.Status, matches if any element does")
	}
	before := strings.Map(func(r rune) rune {
		if r == '\n' {
			return r
		}
		return ' '
	}, p.text[:p.at]) // padding, so that the error's position refers to the whole expression
	if _, err := grammar.Parse("", []byte(before+p.text[p.at:]), grammar.MaxExpressions(maxFilterSteps)); err != nil {
		return err
	}
	return p.expected("a comparison")
}

func (p *parser) expected(what string) error { return p.errorf("no match found, expected: %s", what) }

// errorf returns an error with the position, as go-bexpr writes it.
func (p *parser) errorf(format string, args ...any) error {
	return fmt.Errorf("%s (%d): %w", position(p.text, p.at), p.at, fmt.Errorf(format, args...))
}
