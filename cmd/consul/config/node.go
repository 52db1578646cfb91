package config

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
)

// Limits for a source, checked before it is parsed.
const (
	// MaxFileSize is the size of the largest configuration file, in bytes.
	MaxFileSize = 8 << 20
	// maxDepth limits how deep objects and lists may nest. The parsers are recursive: without a limit, a file of brackets
	// would exhaust the stack. The keys of the table need 4 levels, the configuration of a proxy rarely more than 10.
	maxDepth = 64
)

// Formats of a source.
const (
	formatJSON = "json"
	formatHCL  = "hcl"
)

// node is a parsed value of a source, from JSON or HCL, and the line where it starts.
type node struct {
	line  int
	value any // nil for null, bool, number, string, []*node, or []member
}

// member is a key of an object and its value. An object may have several members with one name, as blocks in HCL.
type member struct {
	name  string
	line  int
	value *node
}

// number is a number as the file has it. The kind of its key decides whether it must be an integer.
type number string

// whole returns the number as an int64, if it has no fraction and fits.
func (n number) whole() (int64, bool) {
	if i, err := strconv.ParseInt(string(n), 0, 64); err == nil {
		return i, true
	}
	const exact = 1 << 53 // a float64 represents each integer up to here exactly
	f, err := strconv.ParseFloat(string(n), 64)
	if err != nil || f != math.Trunc(f) || math.Abs(f) > exact {
		return 0, false
	}
	return int64(f), true
}

// float returns the number as a float64.
func (n number) float() (float64, bool) {
	if i, ok := n.whole(); ok {
		return float64(i), true
	}
	f, err := strconv.ParseFloat(string(n), 64)
	return f, err == nil
}

// parse parses the text of a source, which must be one object. An empty text is an object without keys.
func parse(source, format string, data []byte) (*node, *Problem) {
	if len(data) > MaxFileSize {
		return nil, &Problem{Source: source, Text: fmt.Sprintf("the file is larger than %d bytes; split it into several files", MaxFileSize)}
	}
	data, err := textfile.Decode(data)
	if err != nil {
		return nil, &Problem{Source: source, Text: err.Error()}
	}
	data = textfile.UnixLines(data)
	text := bytes.TrimSpace(data)
	if len(text) == 0 {
		return &node{line: 1, value: []member(nil)}, nil
	}
	var n *node
	var bad *Problem
	if format == formatJSON || text[0] == '{' { // as the HCL library does; -hcl therefore accepts JSON, too
		n, bad = parseJSON(data)
	} else {
		n, bad = parseHCL(data)
	}
	if bad != nil && (!utf8.Valid(data) || bytes.ContainsRune(data, 0)) {
		bad.Text += "; save the file as UTF-8"
	}
	if bad == nil {
		if _, ok := n.value.([]member); !ok {
			bad = &Problem{Line: n.line, Text: "found " + n.describe(false) + ", want an object with keys"}
		}
	}
	if bad != nil {
		bad.Source = source
		return nil, bad
	}
	return n, nil
}

// ParseObject parses the text of a file that has one object in HCL or JSON and is not for the agent's configuration, such as a
// config entry. The types of the values are those of encoding/json, except that whole numbers are int. The error has the
// name of the source and the line.
func ParseObject(source string, data []byte) (map[string]any, error) {
	n, bad := parse(source, formatHCL, data)
	if bad != nil {
		return nil, bad
	}
	return plainMembers(n.value.([]member)), nil
}

// describe describes the value for an error message. It includes short scalar values, unless they are secret.
func (n *node) describe(secret bool) string {
	show := func(kind, text string) string {
		const maxShown = 40
		if secret || len(text) > maxShown {
			return "a " + kind
		}
		return fmt.Sprintf("the %s %s", kind, text)
	}
	switch v := n.value.(type) {
	case nil:
		return "null"
	case bool:
		return strconv.FormatBool(v)
	case number:
		return show("number", string(v))
	case string:
		secret = secret || isCloudQuery(v) || strings.Contains(v, "://")
		return show("text", strconv.Quote(v))
	case []*node:
		return "a list"
	case []member:
		return "an object"
	}
	panic(fmt.Sprintf("config: node holds a %T", n.value))
}

// plain returns the value as encoding/json would: nil, bool, int or float64, string, []any, map[string]any. If a key
// repeats with objects, its value is the list of them; otherwise the last value wins.
func (n *node) plain() any {
	switch v := n.value.(type) {
	case number:
		if i, ok := v.whole(); ok && i >= math.MinInt && i <= math.MaxInt {
			return int(i)
		}
		f, _ := v.float()
		return f
	case []*node:
		list := make([]any, len(v))
		for i, item := range v {
			list[i] = item.plain()
		}
		return list
	case []member:
		return plainMembers(v)
	}
	return n.value
}

func plainMembers(list []member) map[string]any {
	object := make(map[string]any, len(list))
	for _, m := range list {
		object[m.name] = joinBlocks(object[m.name], m.value.plain())
	}
	return object
}

// joinBlocks returns the value of a key after one more member with that name: blocks become a list.
func joinBlocks(before, now any) any {
	block, isBlock := now.(map[string]any)
	if !isBlock {
		return now
	}
	switch b := before.(type) {
	case map[string]any:
		return []any{b, block}
	case []any:
		return append(b, block)
	}
	return now
}
