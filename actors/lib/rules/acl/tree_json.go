package acl

import (
	"encoding/json/jsontext"
	"errors"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"
)

// jsonReader reads rules in JSON token by token, to know the place of each. The JSON parser of the
// HCL library knows no places and accepts texts that are cut off.
type jsonReader struct {
	text string
	dec  *jsontext.Decoder
	end  int // where the last token ends

	offset int // the offset of place
	place  place
}

// readJSON reads rules in JSON.
func readJSON(rules string) ([]field, error) {
	dec := jsontext.NewDecoder(strings.NewReader(rules), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	r := &jsonReader{text: rules, dec: dec, place: place{1, 1}}
	root, err := r.value()
	if err == nil {
		if _, err = r.dec.ReadToken(); errors.Is(err, io.EOF) {
			return root.fields, nil
		}
		if err == nil {
			err = errors.New("unexpected data after the end of the object")
		}
	}
	if wrong := (*Mistake)(nil); errors.As(err, &wrong) {
		return nil, wrong
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, mistake(r.placeOf(len(rules)), "the JSON is truncated")
	}
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return nil, mistake(r.placeOf(int(syntax.ByteOffset)), "%w", syntax.Err)
	}
	return nil, mistake(r.placeOf(r.start(int(r.dec.InputOffset()))), "%w", err)
}

// next returns the next token and where it begins.
func (r *jsonReader) next() (jsontext.Token, place, error) {
	begin := r.start(r.end)
	t, err := r.dec.ReadToken()
	if err != nil {
		return t, place{}, err
	}
	r.end = int(r.dec.InputOffset())
	at := r.placeOf(begin)
	if t.Kind() == '"' {
		// Consul reads the text between the quotes as Go does.
		if same, err := strconv.Unquote(r.text[begin:r.end]); err != nil || same != t.String() {
			return t, at, mistake(at, "Consul cannot parse the string %s", r.text[begin:r.end]).withHint("write its characters without a backslash")
		}
	}
	return t, at, nil
}

// start returns where the token after an offset begins.
func (r *jsonReader) start(offset int) int {
	return len(r.text) - len(strings.TrimLeft(r.text[offset:], " \t\r\n,:"))
}

// placeOf returns the line and column of an offset. It counts from the last one on, so that the
// time for all tokens is that for the length of the text.
func (r *jsonReader) placeOf(offset int) place {
	if offset <= r.offset {
		return r.place
	}
	passed := r.text[r.offset:offset]
	r.offset = offset
	if lines := strings.Count(passed, "\n"); lines > 0 {
		r.place = place{r.place.Line + lines, 1}
		passed = passed[1+strings.LastIndexByte(passed, '\n'):]
	}
	r.place.Column += utf8.RuneCountInString(passed)
	return r.place
}

func (r *jsonReader) value() (value, error) {
	t, at, err := r.next()
	v := value{at: at}
	if err != nil {
		return v, err
	}
	switch t.Kind() {
	case '"', '0':
		v.kind, v.text = textValue, t.String()
	case 't', 'f':
		v.text = t.String()
	case '{':
		v.kind = objectValue
		v.fields, err = r.fields()
	case '[':
		v.kind = listValue
		v.items, err = r.items()
	}
	return v, err
}

func (r *jsonReader) fields() ([]field, error) {
	var list []field
	for r.dec.PeekKind() != '}' {
		name, at, err := r.next()
		if err != nil {
			return nil, err
		}
		f := field{at: at, name: name.String()}
		if f.value, err = r.value(); err != nil {
			return nil, err
		}
		list = append(list, f)
	}
	_, _, err := r.next() // the closing brace
	return list, err
}

func (r *jsonReader) items() ([]value, error) {
	var list []value
	for r.dec.PeekKind() != ']' {
		item, err := r.value()
		if err != nil {
			return nil, err
		}
		list = append(list, item)
	}
	_, _, err := r.next() // the closing bracket
	return list, err
}
