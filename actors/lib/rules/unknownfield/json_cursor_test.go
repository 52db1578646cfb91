package unknownfield

import (
	"encoding/json"
	"reflect"
	"testing"
)

// FuzzJSONCursor builds a value with the cursor, and compares it with that of package json.
func FuzzJSONCursor(f *testing.F) {
	for _, text := range []string{
		`{}`, `[]`, ` { "a" : [ 1 , {"b":null} , [ ] , "]}" ] , "c\"\\":-1e3 ,"\u0041":{ }} `, `[[],[[]],true]`, `"\\"`, `{"a":`, `[,`, `{"\`, `]`,
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if len(text) > 1<<12 { // which limits the nesting
			return
		}
		skipped := (&jsonCursor{rest: text}).skip()
		var want, whole any
		if json.Unmarshal(text, &want) != nil {
			return
		}
		if err := json.Unmarshal(skipped, &whole); err != nil || !reflect.DeepEqual(whole, want) {
			t.Errorf("skip has moved over %q of %q", skipped, text)
		}
		if got := valueAt(&jsonCursor{rest: text}); !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %#v, want %#v", text, got, want)
		}
	})
}

func valueAt(c *jsonCursor) (value any) {
	switch c.peek() {
	case '{':
		object := map[string]any{}
		for c.next() {
			name := string([]rune(string(c.name()))) // package json replaces what is not UTF-8
			object[name] = valueAt(c)
		}
		return object
	case '[':
		list := []any{}
		for c.next() {
			list = append(list, valueAt(c))
		}
		return list
	default:
		_ = json.Unmarshal(c.skip(), &value)
		return value
	}
}
