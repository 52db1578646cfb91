package config

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/actor-consul/consul/messages/lazyregexp"
)

// jsonReader reads JSON token by token, to know the line of each value. Decoding into a map would lose the lines, and the
// JSON parser of the HCL library accepts invalid JSON and flattens lists.
type jsonReader struct {
	data   []byte
	dec    *jsontext.Decoder
	line   int // of the last token
	offset int // in data, to where line is counted
}

func parseJSON(data []byte) (*node, *Problem) {
	dec := jsontext.NewDecoder(bytes.NewReader(data), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	r := &jsonReader{data: data, dec: dec, line: 1}
	n, err := r.value(0)
	if err == nil {
		if rest := bytes.TrimLeft(data[r.offset:], " \t\r\n"); len(rest) > 0 {
			r.moveTo(len(data) - len(rest))
			err = errors.New("unexpected data after the end of the object" + jsonAdvice(rest))
		}
	}
	if err != nil {
		return nil, r.problem(err)
	}
	return n, nil
}

// next reads a token and sets line to its line.
func (r *jsonReader) next() (jsontext.Token, error) {
	t, err := r.dec.ReadToken()
	if err == nil {
		if !utf8.Valid(r.data[r.offset:r.dec.InputOffset()]) {
			err = errors.New("invalid UTF-8")
		}
		r.moveTo(int(r.dec.InputOffset()))
	}
	return t, err
}

func (r *jsonReader) moveTo(offset int) {
	offset = max(r.offset, min(offset, len(r.data)))
	r.line += bytes.Count(r.data[r.offset:offset], []byte("\n"))
	r.offset = offset
}

func (r *jsonReader) value(depth int) (*node, error) {
	t, err := r.next()
	if err != nil {
		return nil, err
	}
	n := &node{line: r.line}
	switch kind := t.Kind(); kind {
	case '"':
		n.value = t.String()
	case '0':
		n.value = number(t.String())
	case 't', 'f':
		n.value = t.Bool()
	case '{', '[':
		if depth == maxDepth {
			return nil, fmt.Errorf("objects and lists nest deeper than %d", maxDepth)
		}
		if kind == '{' {
			n.value, err = r.members(depth + 1)
		} else {
			n.value, err = r.items(depth + 1)
		}
	}
	return n, err
}

func (r *jsonReader) members(depth int) ([]member, error) {
	list := []member{}
	for r.dec.PeekKind() != '}' {
		name, err := r.next()
		if err != nil {
			return nil, err
		}
		m := member{name: name.String(), line: r.line}
		if m.value, err = r.value(depth); err != nil {
			return nil, err
		}
		list = append(list, m)
	}
	_, err := r.next() // the closing brace
	return list, err
}

func (r *jsonReader) items(depth int) ([]*node, error) {
	list := []*node{}
	for r.dec.PeekKind() != ']' {
		item, err := r.value(depth)
		if err != nil {
			return nil, err
		}
		list = append(list, item)
	}
	_, err := r.next() // the closing bracket
	return list, err
}

func (r *jsonReader) problem(err error) *Problem {
	text := err.Error()
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		text = "the file ends in the middle of a value"
		r.moveTo(len(bytes.TrimRight(r.data, "\r\n")))
	} else if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		r.moveTo(int(syntax.ByteOffset))
		text = syntax.Err.Error() + jsonAdvice(r.data[r.offset:])
	}
	return &Problem{Line: r.line, Text: "invalid JSON: " + text}
}

// trailingComma matches a comma after the last item.
var trailingComma = lazyregexp.New(`^,\s*[]}]`)

// jsonAdvice returns what to do about the character that the decoder has refused, for the two mistakes that people make most: a
// comma after the last item, and a comment.
func jsonAdvice(rest []byte) string {
	switch {
	case trailingComma().Match(rest):
		return "; remove the comma after the last item"
	case bytes.HasPrefix(rest, []byte("/")) || bytes.HasPrefix(rest, []byte("#")):
		return "; JSON has no comments: remove them, or write the file in HCL and name it .hcl"
	}
	return ""
}
