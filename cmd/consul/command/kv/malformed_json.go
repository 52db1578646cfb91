package kv

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

// Malformed JSON is often valid YAML with another meaning: [1 2] is a list of one string.

var (
	errSeparator = errors.New("invalid JSON: a comma, colon, quote or value is missing")

	// joinedValues matches unquoted YAML text that contains a quote, or that is several JSON values.
	joinedValues         = regexp.MustCompile(`"|':|^(true|false|null|-?\d[-+.\deE]*)([\s;]+(true|false|null|-?\d[-+.\deE]*|'.*|\w+:\S.*))+$`)
	replacementCharacter = regexp.MustCompile(`(?i)\x{FFFD}|\\uFFFD`)
	jsonObject           = regexp.MustCompile(`^\s*\{\s*"`)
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

// checkJSON returns an error if data begins like a JSON object but is not valid JSON, or if decoding would silently change it: by keeping
// the last of two equal names, or by replacing half of a surrogate pair.
func checkJSON(data []byte) error {
	if !json.Valid(data) {
		if !jsonObject.Match(data) {
			return nil
		}
		syntax, _ := errors.AsType[*json.SyntaxError](json.Unmarshal(data, new(json.RawMessage)))
		return fmt.Errorf("line %d: invalid JSON: %w", lineAt(data, syntax.Offset), syntax)
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	return checkJSONValue(decoder, data)
}

// checkJSONValue consumes the next value of valid JSON.
func checkJSONValue(decoder *json.Decoder, data []byte) error {
	token, err := checkedToken(decoder, data)
	if _, opens := token.(json.Delim); !opens {
		return err
	}
	for names := map[json.Token]bool{}; decoder.More(); {
		if token == json.Delim('{') {
			name, err := checkedToken(decoder, data)
			if err != nil {
				return err
			}
			if names[name] {
				return fmt.Errorf("line %d: the name %q appears twice in one object; merge the two values", lineAt(data, decoder.InputOffset()), name)
			}
			names[name] = true
		}
		if err := checkJSONValue(decoder, data); err != nil {
			return err
		}
	}
	_, err = decoder.Token()
	return err
}

func checkedToken(decoder *json.Decoder, data []byte) (json.Token, error) {
	begin := decoder.InputOffset()
	token, err := decoder.Token()
	if text, _ := token.(string); strings.ContainsRune(text, utf8.RuneError) {
		written := data[begin:decoder.InputOffset()]
		if strings.Count(text, string(utf8.RuneError)) > len(replacementCharacter.FindAll(written, -1)) {
			return nil, fmt.Errorf(`line %d: a \u escape is half of a surrogate pair; use base64 for binary data`, lineAt(data, decoder.InputOffset()))
		}
	}
	return token, err
}

func lineAt(data []byte, offset int64) int { return 1 + bytes.Count(data[:offset], []byte("\n")) }
