package kv

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

// parseYAMLTrees returns all documents of a text, with the types that JSON has.
func parseYAMLTrees(data []byte) ([]any, error) {
	loader, err := yaml.NewLoader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	var documents []any
	for {
		var node yaml.Node
		if err := loader.Load(&node); errors.Is(err, io.EOF) {
			return documents, nil
		} else if err != nil {
			return nil, err
		}
		root := node.Content[0]
		if resemblesJSON(root) {
			if err := checkSeparators(root); err != nil {
				return nil, err
			}
		}
		if err := cmp.Or(checkNothingDropped(root), checkNotCircular(root, map[*yaml.Node]bool{})); err != nil {
			return nil, err
		}
		// The library rejects aliases that would fill the memory. Its check for repeated names takes quadratic time.
		var checked any
		if err := node.Load(&checked, yaml.WithUniqueKeys(false)); err != nil {
			return nil, err
		}
		document, err := fromYAML(root)
		if err != nil {
			return nil, err
		}
		if document != nil { // such as the one after a last ---
			documents = append(documents, document)
		}
	}
}

// standardTags are the YAML tags whose meaning an import keeps.
var standardTags = []string{"!!binary", "!!bool", "!!float", "!!int", "!!map", "!!merge", "!!null", "!!seq", "!!str", "!!timestamp"}

// checkNothingDropped returns an error if YAML takes what may be an unquoted value, such as a password, for syntax that is not stored.
func checkNothingDropped(root *yaml.Node) error {
	nodes, aliased := []*yaml.Node{root}, map[*yaml.Node]bool{}
	for i := 0; i < len(nodes); i++ {
		nodes, aliased[nodes[i].Alias] = append(nodes, nodes[i].Content...), true
	}
	for _, node := range nodes {
		var problem string
		switch {
		case node.Tag != "" && !slices.Contains(standardTags, node.Tag):
			problem = "YAML reads a leading ! as a tag, which cannot be stored"
		case node.Kind == yaml.ScalarNode && node.Anchor != "" && !aliased[node]:
			problem = "YAML reads a leading & as an anchor, but nothing refers to it"
		}
		if problem != "" {
			return fmt.Errorf("line %d: %s; put the value in quotes", node.Line, problem)
		}
	}
	return nil
}

// checkNotCircular returns an error if an alias refers to a node that contains it. The library misses one in an overridden merge.
func checkNotCircular(node *yaml.Node, ancestors map[*yaml.Node]bool) error {
	if ancestors[node.Alias] {
		return fmt.Errorf("line %d: the anchor of this alias contains itself", node.Line)
	}
	ancestors[node] = true
	defer delete(ancestors, node)
	for _, child := range node.Content {
		if err := checkNotCircular(child, ancestors); err != nil {
			return err
		}
	}
	return nil
}

// checkOmittedValue returns an error if a name lacks a value only because YAML took the text for a comment or a mapping.
func checkOmittedValue(mapping, name, value *yaml.Node) error {
	if value.Kind != yaml.ScalarNode || value.Value != "" || value.Style != 0 {
		return nil
	}
	comment := strings.TrimLeft(name.LineComment+value.LineComment, "#")
	switch {
	case comment != "" && comment[0] != ' ':
		return fmt.Errorf("line %d: YAML reads a leading # as a comment; put the value in quotes, or a space after # if it is a comment", name.Line)
	case mapping.Style&yaml.FlowStyle != 0:
		return fmt.Errorf("line %d: YAML reads a leading { as a mapping, but a name in it has no value; put the text in quotes", name.Line)
	default:
		return nil
	}
}

// fromYAML returns a value with the types that JSON has. A scalar keeps its text: 1.10 is not 1.1, and True is not true.
func fromYAML(node *yaml.Node) (any, error) {
	switch node.Kind {
	case yaml.AliasNode:
		return fromYAML(node.Alias)
	case yaml.SequenceNode:
		list := make([]any, len(node.Content))
		for i, item := range node.Content {
			var err error
			if list[i], err = fromYAML(item); err != nil {
				return nil, err
			}
		}
		return list, nil
	case yaml.MappingNode:
		return objectFromYAML(node)
	default:
		return scalarFromYAML(node)
	}
}

// objectFromYAML keeps each name as written, even one such as null. Its own names take precedence over those of a merge key.
func objectFromYAML(mapping *yaml.Node) (map[string]any, error) {
	object, seen := map[string]any{}, map[string]bool{}
	var merged []any
	for field := range slices.Chunk(mapping.Content, 2) {
		name := field[0]
		if name.Kind == yaml.AliasNode {
			name = name.Alias
		}
		if seen[name.Value] {
			return nil, fmt.Errorf("line %d: the name %q is already defined", field[0].Line, name.Value)
		}
		seen[name.Value] = true
		if err := checkOmittedValue(mapping, name, field[1]); err != nil {
			return nil, err
		}
		value, err := fromYAML(field[1])
		switch list, isList := value.([]any); {
		case err != nil:
			return nil, err
		case name.ShortTag() != "!!merge":
			object[name.Value] = value
		case isList:
			merged = append(merged, list...)
		default:
			merged = append(merged, value)
		}
	}
	for _, defaults := range merged {
		fields, _ := defaults.(map[string]any) // the library has checked the type
		for name, value := range fields {
			if _, defined := object[name]; !defined {
				object[name] = value
			}
		}
	}
	return object, nil
}

// binary is the value of a !!binary scalar.
type binary string

// MarshalText implements encoding.TextMarshaler, for a value in a list.
func (b binary) MarshalText() ([]byte, error) {
	if !utf8.ValidString(string(b)) {
		return nil, errors.New("a list is stored as JSON, which cannot hold binary data")
	}
	return []byte(b), nil
}

func scalarFromYAML(node *yaml.Node) (any, error) {
	switch tag := node.ShortTag(); {
	case tag == "!!null":
		return nil, nil
	case tag == "!!bool" && (node.Value == "true" || node.Value == "false"):
		return node.Value == "true", nil
	case (tag == "!!int" || tag == "!!float") && json.Valid([]byte(node.Value)):
		return json.Number(node.Value), nil
	case tag == "!!binary":
		var value string
		err := node.Decode(&value)
		return binary(value), err
	default: // also True and 0x1F, which JSON does not have
		return node.Value, nil
	}
}
