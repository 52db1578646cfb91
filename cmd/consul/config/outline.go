package config

import "fmt"

// Term is a key or a string value of a file, with its line.
type Term struct {
	Text string
	Line int
}

// ParseOutlined is ParseObject that also returns the file's terms in their order, so that a later error can name a line. It rejects a
// key whose second value would replace the first, as in a file with two config entries.
func ParseOutlined(source string, data []byte) (object map[string]any, terms []Term, err error) {
	n, bad := parse(source, formatHCL, data)
	if bad == nil {
		bad = n.outline(&terms)
	}
	if bad != nil {
		bad.Source = source
		return nil, nil, bad
	}
	return plainMembers(n.value.([]member)), terms, nil
}

func (n *node) outline(terms *[]Term) *Problem {
	switch v := n.value.(type) {
	case string:
		*terms = append(*terms, Term{v, n.line})
	case []*node:
		for _, item := range v {
			if bad := item.outline(terms); bad != nil {
				return bad
			}
		}
	case []member:
		first := map[string]int{}
		for _, m := range v {
			if _, isBlock := m.value.value.([]member); !isBlock && first[m.name] > 0 {
				return &Problem{Line: m.line, Text: fmt.Sprintf("%q is already set in line %d; remove one, or put each object in its own file", m.name, first[m.name])}
			}
			first[m.name], *terms = m.line, append(*terms, Term{m.name, m.line})
			if bad := m.value.outline(terms); bad != nil {
				return bad
			}
		}
	}
	return nil
}
