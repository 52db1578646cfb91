package ui

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

// format is how a value is written.
type format string

const (
	formatJSON   format = "JSON"
	formatYAML   format = "YAML"
	formatText   format = "Text"
	formatBinary format = "binary"
)

// maxYAML is the size up to which a value is read to find out whether it is YAML.
const maxYAML = 64 << 10

// formatOf returns the format of a value. A number or a word alone is text, although it is also JSON and YAML.
func formatOf(value []byte) format {
	trimmed := bytes.TrimSpace(value)
	switch {
	case !isText(value):
		return formatBinary
	case len(trimmed) > 0 && (trimmed[0] == '{' || trimmed[0] == '[') && json.Valid(value):
		return formatJSON
	case len(value) <= maxYAML && isYAML(value):
		return formatYAML
	default:
		return formatText
	}
}

// isText reports that a value has only characters that a browser shows.
func isText(value []byte) bool {
	return utf8.Valid(value) && !bytes.ContainsFunc(value, func(c rune) bool {
		return c < ' ' && c != '\t' && c != '\n' && c != '\r' || c == 0x7f || c == '\ufeff'
	})
}

// isYAML reports that a value is a list or a map in YAML, with more than one line.
func isYAML(value []byte) bool {
	if !bytes.ContainsRune(bytes.TrimSpace(value), '\n') {
		return false
	}
	var n yaml.Node
	return yaml.Unmarshal(value, &n) == nil && len(n.Content) > 0 && n.Content[0].Kind != yaml.ScalarNode
}

// expectedFormat returns the format that a new value should have: that of the name, such as app.json, or that
// of the value before.
func expectedFormat(name string, before, now []byte) format {
	switch path.Ext(name) {
	case ".json":
		return formatJSON
	case ".yaml", ".yml":
		return formatYAML
	}
	if f := formatOf(before); f == formatJSON || f == formatYAML {
		return f
	}
	now = bytes.TrimSpace(now)
	if len(now) > 1 && (now[0] == '{' && now[1] != '{' && now[len(now)-1] == '}' || now[0] == '[' && now[len(now)-1] == ']') {
		return formatJSON
	}
	return formatText
}

// fault is the first mistake in a value.
type fault struct {
	Format       format
	Line, Column int // the first is 1
	Text         string
}

// findFault returns the first mistake in a value of a format. It returns nil if there is none.
func findFault(f format, value []byte) *fault {
	switch f {
	case formatJSON:
		return jsonFault(value)
	case formatYAML:
		return yamlFault(value)
	default:
		return nil
	}
}

func jsonFault(value []byte) *fault {
	err := json.Unmarshal(value, new(json.RawMessage))
	if err == nil {
		return nil
	}
	f := &fault{Format: formatJSON, Text: err.Error()}
	at := len(value)
	var syntax *json.SyntaxError
	if errors.As(err, &syntax) && !strings.HasPrefix(f.Text, "unexpected end") {
		at = int(syntax.Offset) - 1
	}
	f.Line, f.Column = placeOf(string(value), at)
	return f
}

func yamlFault(value []byte) *fault {
	documents, err := yaml.NewLoader(bytes.NewReader(value))
	for err == nil {
		var n yaml.Node
		err = documents.Load(&n)
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	f := &fault{Format: formatYAML, Line: 1, Column: 1, Text: err.Error()}
	var e *yaml.LoadError
	if errors.As(err, &e) {
		f.Line, f.Column, f.Text = e.Mark.Line, max(e.Mark.Column, 1), e.Message
	}
	if lines := bytes.Count(value, []byte("\n")) + 1; f.Line > lines { // the end is missing
		f.Line, f.Column = lines, utf8.RuneCount(value[bytes.LastIndexByte(value, '\n')+1:])+1
	}
	return f
}

// editable reports that a form returns a text as it is. Browsers send all ends of lines alike.
func editable(value []byte) bool {
	crlf := bytes.Count(value, []byte("\r\n"))
	return isText(value) && bytes.Count(value, []byte("\r")) == crlf && (crlf == 0 || bytes.Count(value, []byte("\n")) == crlf)
}

// hexLines returns bytes as hexadecimal numbers, 16 in a line, to be edited.
func hexLines(value []byte) string {
	var out strings.Builder
	for i, b := range value {
		switch {
		case i == 0:
		case i%16 == 0:
			out.WriteByte('\n')
		default:
			out.WriteByte(' ')
		}
		out.WriteString(hex.EncodeToString([]byte{b}))
	}
	return out.String()
}

// parseHex is the reverse of hexLines.
func parseHex(text string) ([]byte, error) {
	value, err := hex.DecodeString(strings.Join(strings.Fields(text), ""))
	if err != nil {
		return nil, &Problem{
			Status: 400, Title: "Invalid hexadecimal value", Text: "It has an odd number of digits, or a character other than 0-9 and a-f. Nothing was saved.",
			Remedy: "Write each byte with two digits, such as 0a ff.",
		}
	}
	return value, nil
}

// size returns a number of bytes as text.
func size(n int) string {
	switch {
	case n < 10<<10:
		return count(n, "byte")
	case n < 10<<20 && n%(1<<20) != 0:
		return fmt.Sprintf("%d KiB", n>>10)
	default:
		return fmt.Sprintf("%d MiB", n>>20)
	}
}

// quoted returns text with escapes, such as \x00, without quotes.
func quoted(text string) string {
	q := strconv.QuoteToASCII(text)
	return q[1 : len(q)-1]
}
