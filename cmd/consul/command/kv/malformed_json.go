package kv

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"

	"go.yaml.in/yaml/v4"
)

// Malformed JSON is often valid YAML with another meaning: [1 2] is a list of one string.

var (
	errSeparator = errors.New("invalid JSON: a comma, colon, quote or value is missing")

	// joinedValues matches unquoted YAML text that contains a quote, or that is several JSON values.
	joinedValues = regexp.MustCompile(`"|':|^(true|false|null|-?\d[-+.\deE]*)([\s;]+(true|false|null|-?\d[-+.\deE]*|'.*|\w+:\S.*))+$`)
	jsonObject   = regexp.MustCompile(`^\s*\{\s*"`)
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
	if node.Kind == yaml.ScalarNode && node.Style == 0 && (node.Value == "" || joinedValues.MatchString(node.Value)) {
		return fmt.Errorf("line %d: %w", node.Line, errSeparator)
	}
	for _, child := range node.Content {
		if err := checkSeparators(child); err != nil {
			return err
		}
	}
	return nil
}

// jsonError returns the syntax error of data that begins like a JSON object, or nil.
func jsonError(data []byte) error {
	if !jsonObject.Match(data) || json.Valid(data) {
		return nil
	}
	_, err := parseJSONTree(data)
	return err
}
