// Package headervalue parses the values in RequestHeaders and ResponseHeaders. They use Envoy's format strings: %NAME% and
// %NAME(argument):length% are variables, and %% is a percent sign. Validation, xDS and the built-in proxy all use this parser.
package headervalue

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/messages/lazyregexp"
)

// Variable is a placeholder such as %REQ(X-User):20%.
type Variable struct {
	Name, Argument string
	MaxLength      int // in bytes; -1: unlimited
}

// Value is a parsed header value.
type Value struct {
	text      []string // the literal text before, between and after the variables
	variables []Variable
}

const variableSyntax = `%([A-Z0-9_]+)(?:\((.*?)\))?(?::([0-9]+))?%`

var variablePattern = lazyregexp.New(`^` + variableSyntax)

// Parse parses a header value. It returns an error for an unknown or malformed variable; see also Check.
func Parse(value string) (Value, error) {
	var v Value
	var text strings.Builder
	for rest := value; ; {
		at := strings.IndexByte(rest, '%')
		if at < 0 {
			v.text = append(v.text, text.String()+rest)
			return v, nil
		}
		text.WriteString(rest[:at])
		if rest = rest[at:]; strings.HasPrefix(rest, "%%") {
			text.WriteByte('%')
			rest = rest[len("%%"):]
			continue
		}
		variable, size, err := parseVariable(rest)
		if err != nil { // the value may be a credential, so the error gives only the position
			return Value{}, fmt.Errorf("the %% at position %d %w; write %%%% for a percent sign", len(value)-len(rest)+1, err)
		}
		v.text, v.variables, rest = append(v.text, text.String()), append(v.variables, variable), rest[size:]
		text.Reset()
	}
}

// parseVariable parses the variable at the start of a string, and returns its size in bytes.
func parseVariable(text string) (v Variable, size int, err error) {
	found := variablePattern().FindStringSubmatch(text)
	if found == nil {
		return v, 0, errUnknown
	}
	v = Variable{Name: found[1], Argument: found[2], MaxLength: -1}
	if found[3] != "" {
		if v.MaxLength, err = strconv.Atoi(found[3]); err != nil {
			return v, 0, errUnknown
		}
	}
	return v, len(found[0]), v.check()
}

// Lenient parses a stored value. Earlier releases did not validate values, so an invalid one is treated as literal text.
func Lenient(value string) Value {
	if v, err := Parse(value); err == nil {
		return v
	}
	return Value{text: []string{value}}
}

// ForEnvoy returns a stored value in a form that Envoy accepts, with the meaning that Lenient gives it.
func ForEnvoy(value string) string {
	if _, err := Parse(value); err != nil {
		return strings.ReplaceAll(value, "%", "%%")
	}
	return placeholders().ReplaceAllStringFunc(value, func(text string) string {
		name, argument, _ := strings.Cut(text, "(")
		if short, ok := shortNames[name]; ok {
			return short + "(" + argument
		}
		return text
	})
}

// placeholders matches each variable and escaped percent sign in a valid value.
var placeholders = lazyregexp.New(`%%|` + variableSyntax)

// shortNames maps the aliases that Envoy has only since 1.37 to the names that every version knows.
var shortNames = map[string]string{"%REQUEST_HEADER": "%REQ", "%RESPONSE_HEADER": "%RESP", "%RESPONSE_TRAILER": "%TRAILER"}

// Variables returns the value's variables, in order.
func (v Value) Variables() []Variable { return v.variables }

// Expand returns the value with each variable replaced by the result of lookup.
func (v Value) Expand(lookup func(Variable) string) string {
	if len(v.variables) == 0 {
		return strings.Join(v.text, "")
	}
	var out strings.Builder
	for i, variable := range v.variables {
		value := lookup(variable)
		if variable.MaxLength >= 0 {
			value = value[:min(len(value), variable.MaxLength)]
		}
		out.WriteString(v.text[i])
		out.WriteString(value)
	}
	out.WriteString(v.text[len(v.variables)])
	return out.String()
}
