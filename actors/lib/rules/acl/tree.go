package acl

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"github.com/hashicorp/hcl/hcl/ast"
	hclparser "github.com/hashicorp/hcl/hcl/parser"
	"github.com/hashicorp/hcl/hcl/scanner"
	hcltoken "github.com/hashicorp/hcl/hcl/token"
	jsonscanner "github.com/hashicorp/hcl/json/scanner"
	jsontoken "github.com/hashicorp/hcl/json/token"
)

// The parsers are recursive: without a limit, a text of brackets would exhaust the stack.
const (
	maxDepth       = 8    // of new rules; they need 5 levels: {"key": [{"a": [{"policy": "read"}]}]}
	maxStoredDepth = 1000 // of rules that Consul has accepted
)

// place is a position in rules. Line and Column begin at 1; 0 means unknown.
type place struct{ Line, Column int }

// value is a value in HCL or JSON.
type value struct {
	at     place
	kind   valueKind
	text   string  // of a text, without its quotes
	fields []field // of an object
	items  []value // of a list
}

type valueKind uint8

const (
	otherValue valueKind = iota // a boolean or null
	textValue                   // or a number: Consul accepts it as a text
	objectValue
	listValue
)

// field is a name in an object with its value. A name can occur several times.
type field struct {
	at    place
	name  string
	value value
}

// isJSON reports whether the HCL library reads the text as JSON.
func isJSON(rules string) bool {
	return strings.HasPrefix(strings.TrimLeftFunc(rules, unicode.IsSpace), "{")
}

// checkDepth refuses a text that nests deeper than most. It splits the text as the parsers do, so
// that no bracket in a string or in a comment counts. To the scanners, a null character is the
// end, but the parsers read on behind it: it is refused, too.
func checkDepth(rules string, most int) error {
	if strings.Contains(rules, "\x00") {
		return mistake(place{}, "they contain a NUL character")
	}
	depth := 0
	for next := tokens(rules); ; {
		t, at, more := next()
		if !more {
			return nil
		}
		switch t {
		case hcltoken.LBRACE, hcltoken.LBRACK:
			depth++
		case hcltoken.RBRACE, hcltoken.RBRACK:
			depth = max(0, depth-1)
		}
		if depth > most {
			return mistake(at, "objects and lists nest deeper than %d levels", most)
		}
	}
}

// tokens returns a function that returns the next token of the rules; more is false after the last
// one. Where the scanner panics, the parser gets no further either.
func tokens(rules string) func() (t hcltoken.Type, at place, more bool) {
	scan := scanHCL(strings.ReplaceAll(rules, "\r\n", "\n")) // as the parser does
	if isJSON(rules) {
		scan = scanJSON(rules)
	}
	return func() (t hcltoken.Type, at place, more bool) {
		err := withoutPanic(func() error {
			t, at = scan()
			return nil
		})
		return t, at, err == nil && t != hcltoken.EOF
	}
}

func scanHCL(rules string) func() (hcltoken.Type, place) {
	s := scanner.New([]byte(rules))
	s.Error = func(hcltoken.Pos, string) {} // the parser reports the same error
	return func() (hcltoken.Type, place) {
		t := s.Scan()
		return t.Type, place{t.Pos.Line, t.Pos.Column}
	}
}

func scanJSON(rules string) func() (hcltoken.Type, place) {
	s := jsonscanner.New([]byte(rules))
	s.Error = func(jsontoken.Pos, string) {}
	same := map[jsontoken.Type]hcltoken.Type{
		jsontoken.EOF: hcltoken.EOF, jsontoken.LBRACE: hcltoken.LBRACE, jsontoken.LBRACK: hcltoken.LBRACK,
		jsontoken.RBRACE: hcltoken.RBRACE, jsontoken.RBRACK: hcltoken.RBRACK,
	}
	return func() (hcltoken.Type, place) {
		t := s.Scan()
		return same[t.Type], place{t.Pos.Line, t.Pos.Column}
	}
}

// readHCL reads rules in HCL.
func readHCL(rules string) ([]field, error) {
	if at, cut := endsInAssignment(rules); cut {
		return nil, mistake(at, "unexpected end of input, expected a value")
	}
	var file *ast.File
	err := withoutPanic(func() (err error) {
		file, err = hclparser.Parse([]byte(rules))
		return err
	})
	if err != nil {
		return nil, fromLibrary(err)
	}
	root, ok := file.Node.(*ast.ObjectList)
	if !ok {
		return nil, mistake(place{}, "found a %T at the top level", file.Node)
	}
	return hclFields(root)
}

// fromLibrary turns an error of the HCL library into a Mistake with a hint. The library reports many
// mistakes in terms of its own tokens.
func fromLibrary(err error) *Mistake {
	at := place{}
	if bad := (*hclparser.PosError)(nil); errors.As(err, &bad) {
		at, err = place{bad.Pos.Line, bad.Pos.Column}, bad.Err
	}
	bad := mistake(at, "%w", err)
	for _, h := range []struct{ text, hint string }{
		{"Unknown token", `access levels must be in double quotes: "read"`},
		{"illegal char", `names and levels must be in double quotes, with = before a level: key "name" { policy = "read" }`},
		{"got: EOF", "a closing } is missing"},
		{"not terminated", `a closing " is missing`},
		{"expected start of object", `write acl = "read" or key "name" { policy = "read" }`},
		{"asked for 'key'", `write key "name" { policy = "read" } for each name, without a list`},
	} {
		if strings.Contains(err.Error(), h.text) {
			return bad.withHint("%s", h.hint)
		}
	}
	return bad
}

// endsInAssignment reports whether the text ends after an equals sign, which the parser accepts.
func endsInAssignment(rules string) (at place, cut bool) {
	for next := tokens(rules); ; {
		t, here, more := next()
		switch {
		case !more:
			return at, cut
		case t != hcltoken.COMMENT:
			at, cut = here, t == hcltoken.ASSIGN
		}
	}
}

func hclFields(list *ast.ObjectList) ([]field, error) {
	fields := make([]field, 0, len(list.Items))
	for _, item := range list.Items {
		v, err := hclValue(item.Val)
		if err != nil {
			return nil, err
		}
		// `key "a" { … }` is short for `key { "a" { … } }`: build the objects from the inside out.
		for i := len(item.Keys) - 1; i >= 0; i-- {
			name, err := tokenText(item.Keys[i].Token)
			if err != nil {
				return nil, err
			}
			f := field{at: placeOf(item.Keys[i]), name: name, value: v}
			v = value{at: f.at, kind: objectValue, fields: []field{f}}
		}
		fields = append(fields, v.fields...)
	}
	return fields, nil
}

func hclValue(n ast.Node) (value, error) {
	v := value{at: placeOf(n)}
	var err error
	switch n := n.(type) {
	case *ast.LiteralType:
		v.text, err = tokenText(n.Token)
		if n.Token.Type != hcltoken.BOOL {
			v.kind = textValue
		}
	case *ast.ObjectType:
		v.kind = objectValue
		v.fields, err = hclFields(n.List)
	case *ast.ListType:
		v.kind = listValue
		v.items = make([]value, len(n.List))
		for i := range n.List {
			if v.items[i], err = hclValue(n.List[i]); err != nil {
				return v, err
			}
		}
	}
	return v, err
}

func placeOf(n ast.Node) place {
	pos := n.Pos()
	return place{pos.Line, pos.Column}
}

// tokenText returns the text that a name or a literal stands for.
func tokenText(t hcltoken.Token) (text string, err error) {
	err = withoutPanic(func() error {
		text = fmt.Sprint(t.Value())
		return nil
	})
	if err != nil {
		return "", mistake(place{t.Pos.Line, t.Pos.Column}, "%w", err)
	}
	return text, nil
}
