package endpoint

import (
	"fmt"
	"reflect"

	"github.com/hashicorp/go-bexpr/grammar"

	"github.com/actor-consul/consul/messages/wire"
)

// Filter is a go-bexpr expression about values of type T. A nil filter matches
// everything.
//
// The grammar is that of go-bexpr. The evaluation is our own, because Consul's clients rely
// on behaviour that go-bexpr has given up:
//   - a selector that T does not have is refused at once, even if there is no value to filter;
//   - a selector through a list matches if any element does ("Checks.Status == critical").
type Filter[T any] struct {
	test   func(reflect.Value) bool
	effort *effort
}

// CompileFilter returns the filter of an expression, nil for an empty one. It is for values that are not in
// the catalog, such as the agent's own services. ended is that of Env: the user of the filter checks Err at the end.
func CompileFilter[T any](ended func() error, expression string) (*Filter[T], error) {
	return compile[T](&Env{Ended: ended}, expression)
}

// CompileFieldFilter returns a filter over named values. No comparison with a missing name matches, not even a negated one.
func CompileFieldFilter(ended func() error, expression string) (*Filter[map[string]string], error) {
	c := &compiler{effort: &effort{ended: ended}, known: true}
	test, err := c.compile(expression, reflect.TypeFor[map[string]string]())
	if err != nil {
		return nil, fmt.Errorf("invalid filter: %w", err)
	}
	return &Filter[map[string]string]{test, c.effort}, nil
}

// compile returns the filter of an expression, nil for an empty one. If it takes too long, the evaluation
// fails, see Env.resolved.
func compile[T any](env *Env, expression string) (*Filter[T], error) {
	if expression == "" {
		return nil, nil
	}
	c := &compiler{effort: env.filtering()}
	test, err := c.compile(expression, reflect.TypeFor[T]())
	if err != nil {
		return nil, fmt.Errorf("Failed to create boolean expression evaluator: %w", err)
	}
	return &Filter[T]{test, c.effort}, nil
}

// Match reports whether a value matches.
func (f *Filter[T]) Match(v T) bool {
	return f == nil || !f.effort.over() && f.test(reflect.ValueOf(v))
}

// Err returns why the filter has ended early. What it has matched then means nothing.
func (f *Filter[T]) Err() error {
	if f == nil {
		return nil
	}
	return f.effort.err
}

// compiler turns expressions into functions.
type compiler struct {
	effort *effort
	// known has a comparison of a missing value match in no case, nor its opposite. Otherwise a missing
	// value differs from all others, and is empty.
	known bool
	// unreadable is authmethod.Identity.Unreadable. Every comparison that depends on one of its fields has the result assumed.
	unreadable map[string]string
	assumed    bool
}

func (c *compiler) compile(expression string, t reflect.Type) (func(reflect.Value) bool, error) {
	e, err := parseFilter(expression)
	if err != nil {
		return nil, err
	}
	if err := wire.ValidatePatterns(patterns(e)...); err != nil {
		return nil, err
	}
	if c.known {
		e = withoutNot(e, false)
	}
	return c.expression(e, t)
}

// patterns returns the regular expressions in a filter expression.
func patterns(e grammar.Expression) []string {
	switch e := e.(type) {
	case *grammar.UnaryExpression:
		return patterns(e.Operand)
	case *grammar.BinaryExpression:
		return append(patterns(e.Left), patterns(e.Right)...)
	case *grammar.MatchExpression:
		if e.Operator == grammar.MatchMatches || e.Operator == grammar.MatchNotMatches {
			return []string{e.Value.Raw}
		}
	}
	return nil
}

// withoutNot returns an expression, or its opposite, with the opposite operators in place of "not".
func withoutNot(e grammar.Expression, opposite bool) grammar.Expression {
	switch e := e.(type) {
	case *grammar.UnaryExpression:
		return withoutNot(e.Operand, !opposite)
	case *grammar.BinaryExpression:
		op := e.Operator
		if opposite {
			op = grammar.BinaryOpAnd + grammar.BinaryOpOr - op
		}
		return &grammar.BinaryExpression{Left: withoutNot(e.Left, opposite), Operator: op, Right: withoutNot(e.Right, opposite)}
	case *grammar.MatchExpression:
		if !opposite {
			return e
		}
		return &grammar.MatchExpression{Selector: e.Selector, Operator: e.Operator ^ 1, Value: e.Value} // each is next to its opposite
	default:
		return e
	}
}

func (c *compiler) expression(e grammar.Expression, t reflect.Type) (func(reflect.Value) bool, error) {
	switch e := e.(type) {
	case *grammar.UnaryExpression: // "not" is the only one
		operand, err := c.expression(e.Operand, t)
		if err != nil {
			return nil, err
		}
		return func(v reflect.Value) bool { return !operand(v) }, nil
	case *grammar.BinaryExpression:
		left, err := c.expression(e.Left, t)
		if err != nil {
			return nil, err
		}
		right, err := c.expression(e.Right, t)
		if err != nil {
			return nil, err
		}
		if e.Operator == grammar.BinaryOpAnd {
			return func(v reflect.Value) bool { return left(v) && right(v) }, nil
		}
		return func(v reflect.Value) bool { return left(v) || right(v) }, nil
	case *grammar.MatchExpression:
		return c.match(e, t)
	default:
		return nil, fmt.Errorf("a %T is not supported", e)
	}
}
