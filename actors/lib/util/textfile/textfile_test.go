package textfile

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestDecode(t *testing.T) {
	for name, tt := range map[string]struct{ data, want string }{
		"empty":                {"", ""},
		"utf8":                 {"a = \"Zürich\"\n", "a = \"Zürich\"\n"},
		"utf8_mark":            {"\xef\xbb\xbf{}", "{}"},
		"only_a_mark":          {"\xef\xbb\xbf", ""},
		"mark_inside":          {"a\xef\xbb\xbfb", "a\ufeffb"},
		"utf16_little":         {"\xff\xfe{\x00\xfc\x00}\x00", "{ü}"},
		"utf16_big":            {"\xfe\xff\x00{\x00\xfc\x00}", "{ü}"},
		"utf16_only_a_mark":    {"\xff\xfe", ""},
		"utf16_little_no_mark": {"{\x00}\x00", "{}"},
		"utf16_big_no_mark":    {"\x00{\x00}", "{}"},
		"utf16_two_units":      {"\xff\xfe\x3d\xd8\x00\xde", "\U0001f600"},
		"one_letter":           {"a", "a"},
		"windows":              {"a\r\nb\r\n", "a\nb\n"},
		"windows_utf16":        {"\xff\xfea\x00\r\x00\n\x00", "a\n"},
		"mac":                  {"# a\rb\r", "# a\nb\n"},
		"cr_inside":            {"a\rb\n", "a\rb\n"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := Decode([]byte(tt.data))
			if err != nil || string(got) != tt.want {
				t.Errorf("Decode(%q) = %q, %v; want %q", tt.data, got, err, tt.want)
			}
		})
	}
}

func TestDecodeErrors(t *testing.T) {
	for name, tt := range map[string]struct {
		data, want string
		line       int
	}{
		"latin1":          {"a = 1\nb = \"Z\xfcrich\"\n", "character 7 is not UTF-8 (byte 0xFC)", 2},
		"latin1_after_ü":  {"ü\xfc", "character 2 is not UTF-8 (byte 0xFC)", 1},
		"utf32_little":    {"\xff\xfe\x00\x00{\x00\x00\x00", "UTF-32", 1},
		"utf32_big":       {"\x00\x00\xfe\xff\x00\x00\x00{", "UTF-32", 1},
		"utf16_cut":       {"\xff\xfe{\x00\n\x00}", "damaged", 2},
		"utf16_half":      {"\xff\xfe\x3d\xd8", "damaged", 1},
		"utf16_half_more": {"\xff\xfe\x3d\xd8a\x00", "damaged", 1},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Decode([]byte(tt.data))
			var wrong *Error
			if !errors.As(err, &wrong) || wrong.Line != tt.line || !strings.Contains(wrong.Text, tt.want) || !strings.HasSuffix(wrong.Text, "save the file as UTF-8") {
				t.Errorf("Decode(%q): %v; want %q in line %d", tt.data, err, tt.want, tt.line)
			}
		})
	}
}

func TestRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.txt")
	if err := os.WriteFile(path, []byte("\xef\xbb\xbfa"), 0o600); err != nil {
		t.Fatal(err)
	}
	if text, err := Read(path); err != nil || string(text) != "a" {
		t.Errorf("%q, %v", text, err)
	}
	if err := os.WriteFile(path, []byte("\xfc"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(path); err == nil || !strings.HasPrefix(err.Error(), path+": line 1: character 1 is not UTF-8") {
		t.Errorf("%v", err)
	}
	if _, err := Read(path + ".missing"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%v", err)
	}
}

// FuzzDecode checks that Decode returns valid UTF-8 or an error, and leaves text alone that is UTF-8 already.
func FuzzDecode(f *testing.F) {
	for _, seed := range []string{"", "a", "\xef\xbb\xbf{}", "\xff\xfe{\x00}\x00", "\xfe\xff\x00{", "\xfc", "{\x00}\x00"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		text, err := Decode(data)
		if err == nil && !utf8.Valid(text) {
			t.Errorf("Decode(%q) = %q, which is not UTF-8", data, text)
		}
		if utf8.Valid(data) && !bytes.ContainsAny(data, "\x00\r") && !bytes.HasPrefix(data, markUTF8) && !bytes.Equal(data, text) {
			t.Errorf("Decode(%q) = %q, but it was UTF-8 already", data, text)
		}
	})
}
