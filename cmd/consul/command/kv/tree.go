package kv

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/consul/api"
	"go.yaml.in/yaml/v4"
)

// parseTree returns the keys of objects in JSON or YAML: {"app": {"port": 80}} is the key app/port.
func parseTree(data []byte) ([]*api.KVPair, error) {
	document, err := parseJSONTree(data)
	documents := []any{document}
	if err != nil {
		var yamlErr error
		documents, yamlErr = parseYAMLTrees(data)
		if e, ok := errors.AsType[*yaml.LoadError](yamlErr); ok {
			yamlErr = fmt.Errorf("line %d: %s", e.Mark.Line, e.Message)
		}
		switch {
		case yamlErr != nil && !errors.Is(yamlErr, errSeparator) && bytes.HasPrefix(bytes.TrimSpace(data), []byte("{")):
			return nil, err
		case yamlErr != nil:
			return nil, yamlErr
		case len(documents) == 0:
			return nil, errNoTree
		}
	}
	t := keyTree{known: map[string]bool{}}
	for _, document := range documents {
		object, isObject := document.(map[string]any)
		if !isObject {
			return nil, errNoTree
		}
		if err := t.addObject("", object); err != nil {
			return nil, err
		}
	}
	return t.pairs, nil
}

var errNoTree = errors.New(`the input is neither an object nor the output of "consul kv export"; to read a file, use @FILE`)

func parseJSONTree(data []byte) (any, error) {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	var document any
	if err := decoder.Decode(&document); err != nil {
		return nil, err
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("unexpected data after the object")
	}
	return document, nil
}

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
		if root := node.Content[0]; resemblesJSON(root) {
			if err := checkSeparators(root); err != nil {
				return nil, err
			}
		}
		var checked any // the library refuses names that come twice, and aliases that would fill the memory
		if err := node.Decode(&checked); err != nil {
			return nil, err
		}
		document, err := fromYAML(&node)
		if err != nil {
			return nil, err
		}
		if document != nil { // such as the one after a last ---
			documents = append(documents, document)
		}
	}
}

// fromYAML returns a value with the types that JSON has. A number keeps its text: 1.10 is not 1.1.
func fromYAML(node *yaml.Node) (any, error) {
	switch node.Kind {
	case yaml.DocumentNode:
		return fromYAML(node.Content[0])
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
		var fields map[string]yaml.Node
		if err := node.Decode(&fields); err != nil { // with those of merge keys
			return nil, err
		}
		object := make(map[string]any, len(fields))
		for name, field := range fields {
			var err error
			if object[name], err = fromYAML(&field); err != nil {
				return nil, err
			}
		}
		return object, nil
	default:
		return scalarFromYAML(node)
	}
}

func scalarFromYAML(node *yaml.Node) (any, error) {
	switch node.ShortTag() {
	case "!!null":
		return nil, nil
	case "!!bool":
		var value bool
		err := node.Decode(&value)
		return value, err
	case "!!int", "!!float":
		if json.Valid([]byte(node.Value)) {
			return json.Number(node.Value), nil
		}
		return node.Value, nil // such as 0x1F, which JSON does not have
	case "!!binary":
		var value string
		err := node.Decode(&value)
		return value, err
	default:
		return node.Value, nil
	}
}

// keyTree collects the keys of objects.
type keyTree struct {
	pairs []*api.KVPair
	known map[string]bool
}

func (t *keyTree) addObject(folder string, object map[string]any) error {
	for _, name := range slices.Sorted(maps.Keys(object)) {
		if strings.Trim(name, "/") == "" {
			return fmt.Errorf("the name %q in %q is empty, which is not a valid key", name, folder)
		}
		if err := t.add(withPrefix(folder, strings.TrimPrefix(name, "/")), object[name]); err != nil {
			return err
		}
	}
	return nil
}

func (t *keyTree) add(key string, value any) error {
	if object, isObject := value.(map[string]any); isObject && len(object) > 0 {
		return t.addObject(key, object)
	} else if isObject {
		key = strings.TrimSuffix(key, "/") + "/"
	}
	if t.known[key] {
		return fmt.Errorf("duplicate key %q", key)
	}
	t.known[key] = true
	text, err := valueText(value)
	if err != nil {
		return fmt.Errorf("invalid value for %q: %w", key, err)
	}
	t.pairs = append(t.pairs, &api.KVPair{Key: key, Value: text})
	return nil
}

// valueText returns what a key has for a value. Null and the empty object are empty, and a list is JSON in one line.
func valueText(value any) ([]byte, error) {
	switch v := value.(type) {
	case string:
		return []byte(v), nil
	case json.Number:
		return []byte(v), nil
	case bool:
		return strconv.AppendBool(nil, v), nil
	case []any:
		var text bytes.Buffer
		encoder := json.NewEncoder(&text)
		encoder.SetEscapeHTML(false)
		err := encoder.Encode(v)
		return bytes.TrimSuffix(text.Bytes(), []byte("\n")), err
	default:
		return nil, nil
	}
}
