package kv

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"

	"go.yaml.in/yaml/v4"

	"github.com/actor-consul/consul/messages/lazyregexp"
)

// Malformed JSON is often valid YAML with another meaning: [1 2] is a list of one string.

var (
	errSeparator = errors.New("invalid JSON: a comma, colon, quote or value is missing")

	// joinedValues matches unquoted YAML text that contains a quote, or that is several JSON values.
	joinedValues = lazyregexp.New(`"|':|^(true|false|null|-?\d[-+.\deE]*)([\s;]+(true|false|null|-?\d[-+.\deE]*|'.*|\w+:\S.*))+$`)
	jsonObject   = lazyregexp.New(`^\s*\{\s*"`)
)

// resemblesJSON reports whether a document is an object in braces with a quoted name.
func resemblesJSON(root *yaml.Node) bool {
	for i := 0; i < len(root.Content) && root.Style&yaml.FlowStyle != 0; i += 2 {
		if root.Content[i].Style&(yaml.DoubleQuotedStyle|yaml.SingleQuotedStyle) != 0 {
			return true
		}
	}
	return false
}

// checkSeparators returns an error if YAML has joined several values, or has supplied a missing one.
func checkSeparators(node *yaml.Node) error {
	if node.Kind == yaml.ScalarNode && node.Style == 0 && (node.Value == "" || joinedValues().MatchString(node.Value)) {
		return fmt.Errorf("line %d: %w", node.Line, errSeparator)
	}
	for _, child := range node.Content {
		if err := checkSeparators(child); err != nil {
			return err
		}
	}
	return nil
}

// checkJSON returns an error if data begins like a JSON object but is not valid JSON, or if decoding would silently change it: by keeping
// the last of two equal names, or by replacing invalid UTF-8 or half of a surrogate pair.
func checkJSON(data []byte) error {
	if !json.Valid(data) {
		if !jsonObject().Match(data) {
			return nil
		}
		syntax, _ := errors.AsType[*json.SyntaxError](json.Unmarshal(data, new(json.RawMessage)))
		return fmt.Errorf("line %d: invalid JSON: %w", lineAt(data, syntax.Offset), syntax)
	}
	_, err := jsontext.NewDecoder(bytes.NewReader(data)).ReadValue()
	switch syntax, ok := errors.AsType[*jsontext.SyntacticError](err); {
	case !ok:
		return err
	case errors.Is(err, jsontext.ErrDuplicateName):
		return fmt.Errorf("line %d: the name %q appears twice in one object; merge the two values", lineAt(data, syntax.ByteOffset), syntax.JSONPointer.LastToken())
	default:
		return fmt.Errorf("line %d: %w; save the file as UTF-8, and use base64 for binary data", lineAt(data, syntax.ByteOffset), syntax.Err)
	}
}

func lineAt(data []byte, offset int64) int { return 1 + bytes.Count(data[:offset], []byte("\n")) }
