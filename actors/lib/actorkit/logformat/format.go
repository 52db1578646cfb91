// Package logformat turns log entries into lines of text or JSON, for the log's destinations and for the listeners that stream it.
package logformat

import (
	"encoding/json"
	"math"
	"strconv"
	"time"
	"unicode/utf8"

	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/messages"
)

// AppendText appends an entry as a line of text, without the line break:
//
//	2026/11/22 07:31:00 [INFO] serf: EventMemberJoin: node-1 10.1.10.38 key=value
//
// Characters that are not printable are escaped, and values with spaces or quotes are
// quoted. An entry is therefore always exactly one line, whatever text it contains.
func AppendText(dst []byte, e messages.LogEntry) []byte {
	dst = e.Time.AppendFormat(dst, "2006/01/02 15:04:05")
	dst = append(dst, " ["...)
	dst = append(dst, TextLevel(e.Level)...)
	return AppendMessage(append(dst, "] "...), e)
}

// AppendMessage appends what follows the level in a line of text.
func AppendMessage(dst []byte, e messages.LogEntry) []byte {
	if e.Logger != "" {
		dst = appendPrintable(dst, e.Logger)
		dst = append(dst, ": "...)
	}
	dst = appendPrintable(dst, e.Text)
	for _, f := range e.Fields {
		if !logfield.IsPrinted(f) {
			continue
		}
		if !isFrozen(&f) {
			f = freeze(f)
		}
		dst = append(dst, ' ')
		dst = appendKey(dst, f.Key)
		dst = append(dst, '=')
		dst = appendTextValue(dst, &f)
	}
	return dst
}

// AppendJSON appends an entry as a JSON object, without a line break. It has the keys
// of Consul's -log-json: @level, @message, @module, @timestamp and the keys of the
// fields.
func AppendJSON(dst []byte, e messages.LogEntry) []byte {
	dst = append(dst, `{"@level":"`...)
	dst = append(dst, jsonLevel(e.Level)...)
	dst = append(dst, `","@message":`...)
	dst = appendJSONString(dst, e.Text)
	if e.Logger != "" {
		dst = append(dst, `,"@module":`...)
		dst = appendJSONString(dst, e.Logger)
	}
	dst = append(dst, `,"@timestamp":"`...)
	dst = e.Time.AppendFormat(dst, time.RFC3339Nano)
	dst = append(dst, '"')
	var buffer [12]zapcore.Field
	for _, f := range AppendStructured(buffer[:0], &e) {
		dst = append(dst, ',')
		dst = appendJSONString(dst, f.Key)
		dst = append(dst, ':')
		dst = appendJSONValue(dst, &f)
	}
	return append(dst, '}')
}

func appendTextValue(dst []byte, f *zapcore.Field) []byte {
	switch f.Type {
	case zapcore.StringType:
		if f.Key == "error" || needsQuotes(f.String) {
			return strconv.AppendQuote(dst, f.String)
		}
		return append(dst, f.String...)
	case zapcore.ReflectType:
		return appendRawJSON(dst, f.Interface.(json.RawMessage))
	}
	return appendScalar(dst, f)
}

func appendJSONValue(dst []byte, f *zapcore.Field) []byte {
	switch f.Type {
	case zapcore.StringType:
		return appendJSONString(dst, f.String)
	case zapcore.ReflectType:
		return appendRawJSON(dst, f.Interface.(json.RawMessage))
	case zapcore.DurationType, zapcore.TimeType, zapcore.TimeFullType:
		dst = append(dst, '"')
		dst = appendScalar(dst, f)
		return append(dst, '"')
	case zapcore.Float64Type, zapcore.Float32Type:
		if v := float(f); math.IsNaN(v) || math.IsInf(v, 0) { // JSON cannot represent these as numbers
			dst = append(dst, '"')
			dst = appendScalar(dst, f)
			return append(dst, '"')
		}
	}
	return appendScalar(dst, f)
}

// appendScalar appends a value that is neither a string nor JSON. Text and JSON lines
// contain the same, except for the quotes.
func appendScalar(dst []byte, f *zapcore.Field) []byte {
	switch f.Type {
	case zapcore.BoolType:
		return strconv.AppendBool(dst, f.Integer == 1)
	case zapcore.DurationType:
		return append(dst, time.Duration(f.Integer).String()...)
	case zapcore.TimeType:
		t := time.Unix(0, f.Integer)
		if loc, ok := f.Interface.(*time.Location); ok {
			t = t.In(loc)
		}
		return t.AppendFormat(dst, time.RFC3339Nano)
	case zapcore.TimeFullType:
		return f.Interface.(time.Time).AppendFormat(dst, time.RFC3339Nano)
	case zapcore.Float64Type:
		return strconv.AppendFloat(dst, float(f), 'g', -1, 64)
	case zapcore.Float32Type:
		return strconv.AppendFloat(dst, float(f), 'g', -1, 32)
	case zapcore.Uint64Type, zapcore.Uint32Type, zapcore.Uint16Type, zapcore.Uint8Type, zapcore.UintptrType:
		return strconv.AppendUint(dst, uint64(f.Integer), 10)
	}
	return strconv.AppendInt(dst, f.Integer, 10)
}

func float(f *zapcore.Field) float64 {
	if f.Type == zapcore.Float32Type {
		return float64(math.Float32frombits(uint32(f.Integer)))
	}
	return math.Float64frombits(uint64(f.Integer))
}

// appendPrintable appends a text and escapes characters that are not printable.
func appendPrintable(dst []byte, s string) []byte {
	for len(s) > 0 {
		r, n := utf8.DecodeRuneInString(s)
		switch {
		case r == utf8.RuneError && n == 1:
			dst = append(dst, `\x`...)
			dst = append(dst, hex[s[0]>>4], hex[s[0]&15])
		case strconv.IsPrint(r):
			dst = append(dst, s[:n]...)
		default:
			quoted := strconv.AppendQuoteRune(dst, r) // ...'\n'
			dst = append(dst, quoted[len(dst)+1:len(quoted)-1]...)
		}
		s = s[n:]
	}
	return dst
}

const hex = "0123456789abcdef"

// appendKey appends the name of a field. It replaces characters that would end the
// name too early.
func appendKey(dst []byte, key string) []byte {
	if !needsQuotes(key) {
		return append(dst, key...)
	}
	for _, r := range key {
		if r <= ' ' || r == '=' || r == '"' || !strconv.IsPrint(r) {
			r = '_'
		}
		dst = utf8.AppendRune(dst, r)
	}
	return dst
}

// needsQuotes reports whether a value needs quotes to be read as one value.
func needsQuotes(s string) bool {
	for _, r := range s {
		if r == ' ' || r == '"' || r == '=' || r == utf8.RuneError || !strconv.IsPrint(r) {
			return true
		}
	}
	return s == ""
}

// appendJSONString appends s as a JSON string and escapes characters that are not
// printable. Invalid UTF-8 becomes the replacement character.
func appendJSONString(dst []byte, s string) []byte {
	dst = append(dst, '"')
	for _, r := range s {
		switch r {
		case '"', '\\':
			dst = append(dst, '\\', byte(r))
		case '\n':
			dst = append(dst, `\n`...)
		case '\t':
			dst = append(dst, `\t`...)
		default:
			dst = appendJSONRune(dst, r)
		}
	}
	return append(dst, '"')
}

// appendRawJSON appends a JSON value and escapes characters that are not printable.
// Valid JSON has those only inside strings.
func appendRawJSON(dst []byte, raw []byte) []byte {
	for _, r := range string(raw) {
		dst = appendJSONRune(dst, r)
	}
	return dst
}

// appendJSONRune appends r, and escapes it if it is not printable.
func appendJSONRune(dst []byte, r rune) []byte {
	if strconv.IsPrint(r) {
		return utf8.AppendRune(dst, r)
	}
	if r > 0xffff { // a surrogate pair
		r -= 0x10000
		dst = appendUnicode(dst, 0xd800+r>>10)
		r = 0xdc00 + r&0x3ff
	}
	return appendUnicode(dst, r)
}

func appendUnicode(dst []byte, r rune) []byte {
	return append(dst, '\\', 'u', hex[r>>12&15], hex[r>>8&15], hex[r>>4&15], hex[r&15])
}
