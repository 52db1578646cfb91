package logformat

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// maxText is the maximum length in bytes of a message or of one field. A stack trace
// fits. Longer text is not meant to be read.
const maxText = 16 << 10

// AppendFrozen appends fields to dst in a form that cannot change later: numbers,
// times, texts, and JSON for structured values. The actor keeps entries, but zap's
// own fields may hold pointers to values that the code which logged them goes on
// changing.
//
// zap.Namespace becomes a prefix, with a dot, for the keys that follow. AppendFrozen
// returns the prefix that is in force at the end.
func AppendFrozen(dst []zapcore.Field, prefix string, fields []zapcore.Field) ([]zapcore.Field, string) {
	for _, f := range fields {
		switch f.Type {
		case zapcore.SkipType:
			continue
		case zapcore.NamespaceType:
			prefix += f.Key + "."
			continue
		case zapcore.InlineMarshalerType:
			dst, _ = AppendFrozen(dst, prefix, inlined(f))
			continue
		}
		f = freeze(f)
		f.Key = prefix + f.Key
		dst = append(dst, f)
	}
	return dst, prefix
}

// isFrozen reports whether a field already has the form that freeze returns.
func isFrozen(f *zapcore.Field) bool {
	switch f.Type {
	case zapcore.BoolType, zapcore.DurationType, zapcore.TimeType, zapcore.TimeFullType,
		zapcore.Float64Type, zapcore.Float32Type,
		zapcore.Int64Type, zapcore.Int32Type, zapcore.Int16Type, zapcore.Int8Type,
		zapcore.Uint64Type, zapcore.Uint32Type, zapcore.Uint16Type, zapcore.Uint8Type, zapcore.UintptrType:
		return true
	case zapcore.StringType:
		return len(f.String) <= maxText
	case zapcore.ReflectType:
		_, ok := f.Interface.(json.RawMessage)
		return ok
	}
	return false
}

// freeze returns the field in a form that refers to nothing that can change. If a
// method of the value panics, the field contains that panic as text.
func freeze(f zapcore.Field) (out zapcore.Field) {
	if isFrozen(&f) && f.Type != zapcore.ReflectType {
		return f
	}
	defer func() {
		if r := recover(); r != nil {
			out = zap.String(f.Key, panicked(f.Interface, r))
		}
	}()
	switch f.Type {
	case zapcore.StringType:
		return zap.String(f.Key, Clip(f.String))
	case zapcore.ErrorType:
		return zap.String(f.Key, Clip(f.Interface.(error).Error()))
	case zapcore.StringerType:
		return zap.String(f.Key, Clip(f.Interface.(fmt.Stringer).String()))
	case zapcore.ByteStringType:
		return zap.String(f.Key, Clip(string(f.Interface.([]byte))))
	case zapcore.BinaryType:
		return zap.String(f.Key, Clip(base64.StdEncoding.EncodeToString(f.Interface.([]byte))))
	case zapcore.Complex128Type:
		return zap.String(f.Key, strconv.FormatComplex(f.Interface.(complex128), 'g', -1, 128))
	case zapcore.Complex64Type:
		return zap.String(f.Key, strconv.FormatComplex(complex128(f.Interface.(complex64)), 'g', -1, 64))
	case zapcore.ReflectType:
		return reflected(f)
	}
	return encoded(f)
}

// panicked returns the text for a value whose method has panicked.
func panicked(v, reason any) string {
	if r := reflect.ValueOf(v); !r.IsValid() || r.Kind() == reflect.Pointer && r.IsNil() {
		return "<nil>"
	}
	return Clip(fmt.Sprintf("%T panicked: %v", v, reason))
}

// reflected handles values for which zap has no field type. Named numbers and
// strings, such as raft.ServerID, become numbers and texts. Everything else becomes
// JSON.
func reflected(f zapcore.Field) zapcore.Field {
	switch v := reflect.ValueOf(f.Interface); v.Kind() {
	case reflect.Invalid:
		return zap.String(f.Key, "<nil>")
	case reflect.String:
		return zap.String(f.Key, Clip(v.String()))
	case reflect.Bool:
		return zap.Bool(f.Key, v.Bool())
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return zap.Int64(f.Key, v.Int())
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64, reflect.Uintptr:
		return zap.Uint64(f.Key, v.Uint())
	case reflect.Float32, reflect.Float64:
		return zap.Float64(f.Key, v.Float())
	}
	return encoded(f)
}

// encoded returns a field that holds the value of f as JSON.
func encoded(f zapcore.Field) zapcore.Field {
	key := f.Key
	f.Key = ""
	enc := zapcore.NewJSONEncoder(zapcore.EncoderConfig{
		SkipLineEnding: true,
		EncodeDuration: zapcore.StringDurationEncoder,
		EncodeTime:     zapcore.RFC3339NanoTimeEncoder,
	})
	buf, err := enc.EncodeEntry(zapcore.Entry{}, []zapcore.Field{f})
	if err != nil {
		return zap.String(key, Clip(fmt.Sprintf("%T: %v", f.Interface, err)))
	}
	defer buf.Free()
	val, found := bytes.CutPrefix(buf.Bytes(), []byte(`{"":`))
	if !found { // zap wrote an error instead of the value
		return zap.String(key, fmt.Sprintf("%T", f.Interface))
	}
	val = val[:len(val)-1]
	if len(val) > maxText || !json.Valid(val) {
		return zap.String(key, Clip(string(val)))
	}
	return zap.Reflect(key, json.RawMessage(bytes.Clone(val)))
}

// inlined returns the fields that an inlined object adds, sorted by key.
func inlined(f zapcore.Field) (fields []zapcore.Field) {
	defer func() {
		if r := recover(); r != nil {
			fields = []zapcore.Field{zap.String("object", panicked(f.Interface, r))}
		}
	}()
	enc := zapcore.NewMapObjectEncoder()
	f.AddTo(enc)
	for k, v := range enc.Fields {
		fields = append(fields, zap.Any(k, v))
	}
	slices.SortFunc(fields, func(a, b zapcore.Field) int { return strings.Compare(a.Key, b.Key) })
	return fields
}

// Clip cuts s to maxText bytes and appends how many bytes are missing.
func Clip(s string) string {
	if len(s) <= maxText {
		return s
	}
	n := maxText
	for n > maxText-utf8.UTFMax && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n] + "... (" + strconv.Itoa(len(s)-n) + " bytes more)"
}
