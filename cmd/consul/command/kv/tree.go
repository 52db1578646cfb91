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
		if e, ok := errors.AsType[*yaml.LoadError](yamlErr); ok && e.Mark.Line == 0 { // the library cannot decode the text
			yamlErr = fmt.Errorf("%s; save the file as UTF-8 text", e.Message)
		} else if ok && strings.HasPrefix(e.Message, "unknown anchor") { // the message quotes what may be a password
			yamlErr = fmt.Errorf("line %d: YAML reads a leading * as an alias, but no anchor has that name; put the value in quotes", e.Mark.Line)
		} else if ok {
			yamlErr = fmt.Errorf("line %d: %s", e.Mark.Line, e.Message)
		}
		switch {
		case yamlErr != nil && !errors.Is(yamlErr, errSeparator) && bytes.HasPrefix(bytes.TrimSpace(data), []byte("{")):
			return nil, err
		case yamlErr != nil:
			return nil, yamlErr
		case len(documents) == 0:
			return nil, ErrNoTree
		}
	}
	t := keyTree{known: map[string]bool{}}
	for _, document := range documents {
		object, isObject := document.(map[string]any)
		if !isObject {
			return nil, ErrNoTree
		}
		if err := checkIsSettings(object); err != nil {
			return nil, err
		}
		if err := t.addObject("", object); err != nil {
			return nil, err
		}
	}
	return t.pairs, nil
}

// ErrNoTree is returned for input that has no object at its top level.
var ErrNoTree = errors.New(`the input is neither an object nor the output of "consul kv export"; to read a file, use @FILE`)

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
		if err := t.add(withPrefix(folder, strings.TrimLeft(name, "/")), object[name]); err != nil {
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
	case binary:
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
