package ui

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// TestKeyAddresses checks that each address of a key or a folder leads back to it.
func TestKeyAddresses(t *testing.T) {
	tests := []struct{ do, name, want string }{
		{kvList, "", "/ui/dc1/kv/"},
		{kvList, "a/b/", "/ui/dc1/kv/a/b/"},
		{kvList, "a//", "/ui/dc1/kv?key=a%2F%2F"},
		{kvRead, "a/b", "/ui/dc1/kv/a/b"},
		{kvRead, "a/", "/ui/dc1/kv/a/?do=read"},
		{kvRead, "a/edit", "/ui/dc1/kv/a/edit?do=read"},
		{kvRead, "edit", "/ui/dc1/kv/edit"},
		{kvRead, "create", "/ui/dc1/kv/create?do=read"},
		{kvRead, "a/../b?c#d%2F", "/ui/dc1/kv?key=a%2F..%2Fb%3Fc%23d%252F"},
		{kvRead, "b?c#d%2F é ", "/ui/dc1/kv/b%3Fc%23d%252F%20%C3%A9%20"},
		{kvRead, "/a", "/ui/dc1/kv?key=%2Fa"},
		{kvRead, "..", "/ui/dc1/kv?key=.."},
		{kvRead, "a\x00", "/ui/dc1/kv?key=a%00"},
		{kvRead, "a\xff", "/ui/dc1/kv?key=a%FF"},
		{kvEdit, "a/b", "/ui/dc1/kv/a/b/edit"},
		{kvEdit, "a/", "/ui/dc1/kv/a/?do=edit"},
		{kvEdit, "a//b", "/ui/dc1/kv?do=edit&key=a%2F%2Fb"},
		{kvCreate, "a/", "/ui/dc1/kv/a/?do=create"},
	}
	var do, name string
	pages := []page{{path: "kv", template: "empty"}, {path: "kv/{key...}", template: "empty"}}
	for i := range pages {
		pages[i].choose = func(hr *http.Request) *page {
			do, name = kvTarget(hr)
			return &page{template: "empty", view: noPage}
		}
	}
	h := newUI(Config{API: cluster("web"), Datacenter: "dc1"}, pages)
	r := &pageRequest{ui: &ui{cfg: Config{Path: "/ui/", Datacenter: "dc1"}}, http: httptest.NewRequest(http.MethodGet, "/", nil)}
	for _, tt := range tests {
		got := r.Key(tt.name, tt.do)
		if got != tt.want {
			t.Errorf("%s %q: %s, want %s", tt.do, tt.name, got, tt.want)
		}
		if get(h, got); do != tt.do || name != tt.name {
			t.Errorf("%s leads to %s %q, want %s %q", got, do, name, tt.do, tt.name)
		}
	}
	for target, want := range map[string]string{
		"kv/a//b/edit": `edit "a//b"`, "kv/a///b": `read "a///b"`, "kv/a/create": `create "a/"`, "kv/create": `create ""`, "kv": `list ""`, "kv/a%2Fedit": `edit "a"`,
	} {
		get(h, "/ui/dc1/"+target)
		if got := fmt.Sprintf("%s %q", do, name); got != want {
			t.Errorf("%s leads to %s, want %s", target, got, want)
		}
	}
}

func TestFormats(t *testing.T) {
	tests := []struct {
		value    string
		want     format
		editable bool
	}{
		{"", formatText, true},
		{"8080", formatText, true},
		{`{"a":1}`, formatJSON, true},
		{" [1]\n", formatJSON, true},
		{"{{ template }}", formatText, true},
		{"a: 1\nb: 2\n", formatYAML, true},
		{"- a\r\n- b\r\n", formatYAML, true},
		{"one line: with a colon", formatText, true},
		{"two lines\nof text", formatText, true},
		{"mixed\r\nends\n", formatText, false},
		{"\x1b[31mred", formatBinary, false},
		{"\xff\xfe", formatBinary, false},
		{"a\x00", formatBinary, false},
	}
	for _, tt := range tests {
		if got := formatOf([]byte(tt.value)); got != tt.want || editable([]byte(tt.value)) != tt.editable {
			t.Errorf("%q is %s, want %s; editable: %t", tt.value, got, tt.want, !tt.editable)
		}
		if back, err := parseHex(hexLines([]byte(tt.value))); err != nil || string(back) != tt.value {
			t.Errorf("%q becomes %q: %v", tt.value, back, err)
		}
	}
}

func TestFaults(t *testing.T) {
	tests := []struct{ name, before, value, want string }{
		{"a.json", "", `{"a": 1}`, ""},
		{"a.json", "", "{\n  \"é\": x\n}", "JSON 2:8"},
		{"a", `{"a":1}`, `{"a":1`, "JSON 1:7"},
		{"a", "", `{"a":1,}`, "JSON 1:8"},
		{"a", "", `{{ key "a" }}`, ""},
		{"a", "", "[section]\na = 1", ""},
		{"a.yaml", "", "a: 1\n---\nb: 1\n", ""},
		{"a.yaml", "", "a: 1\n---\nb: [1,\nc", "YAML 4:2"},
		{"a.yml", "", "a: b: c", "YAML 1:5"},
		{"a", "a: 1\nb: 2", "a: 1\n\tb: 2", "YAML 2:1"},
		{"a", "text", "a: b: c", ""},
	}
	for _, tt := range tests {
		got := ""
		f := findFault(expectedFormat(tt.name, []byte(tt.before), []byte(tt.value)), []byte(tt.value))
		if f != nil {
			got = fmt.Sprintf("%s %d:%d", f.Format, f.Line, f.Column)
		}
		if got != tt.want {
			t.Errorf("%s with %q: %s, want %s", tt.name, tt.value, got, tt.want)
		}
	}
}

func TestDiff(t *testing.T) {
	tests := []struct{ left, right, want string }{
		{"a\n", "a\n", ""},
		{"a\nb\nc\n", "a\nB\nc\n", "a=a|-b+B|c=c"},
		{"a\nb\n", "a\nb\nc\nd\n", "a=a|b=b|+c|+d"},
		{"a\nb\nc\n", "c\n", "-a|-b|c=c"},
		{"1\n2\n3\n4\n5\n", "1\n2\n3\n4\n", "…|2=2|3=3|4=4|-5"},
		{"a", "a\n", "-a (no trailing newline)+a"},
		{"\x00", "\x01", "-00+01"},
	}
	for _, tt := range tests {
		var got []string
		for _, r := range diffRows([]byte(tt.left), []byte(tt.right)) {
			switch {
			case r.Gap:
				got = append(got, "…")
			case !r.LeftOnly && !r.RightOnly:
				got = append(got, r.Left+"="+r.Right)
			default:
				row := ""
				if r.LeftOnly {
					row = "-" + r.Left
				}
				if r.RightOnly {
					row += "+" + r.Right
				}
				got = append(got, row)
			}
		}
		if text := strings.Join(got, "|"); text != tt.want {
			t.Errorf("%q and %q: %s, want %s", tt.left, tt.right, text, tt.want)
		}
	}
}

func TestSizes(t *testing.T) {
	for n, want := range map[int]string{1: "1 byte", 1000: "1,000 bytes", 512 << 10: "512 KiB", 4 << 20: "4 MiB", 5<<20 + 1: "5120 KiB", 20<<20 + 1: "20 MiB"} {
		if got := size(n); got != want {
			t.Errorf("%d: %s, want %s", n, got, want)
		}
	}
}
