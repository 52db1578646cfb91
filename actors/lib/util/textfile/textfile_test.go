package textfile

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.txt")
	if _, err := Read(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
	for name, tt := range map[string]struct{ data, want string }{
		"empty":             {"", ""},
		"utf8":              {"a = \"Zürich\"\n", "a = \"Zürich\"\n"},
		"utf8_mark":         {"\xef\xbb\xbf{}", "{}"},
		"only_a_mark":       {"\xef\xbb\xbf", ""},
		"mark_inside":       {"a\xef\xbb\xbfb", "a\ufeffb"},
		"utf16_little":      {"\xff\xfe{\x00\xfc\x00}\x00", "{ü}"},
		"utf16_big":         {"\xfe\xff\x00{\x00\xfc\x00}", "{ü}"},
		"utf16_only_a_mark": {"\xff\xfe", ""},
		"utf16_two_units":   {"\xff\xfe\x3d\xd8\x00\xde", "\U0001f600"},
		"utf8_replacement":  {"\xef\xbb\xbf\ufffd", "\ufffd"},
		"latin1_after_mark": {"\xef\xbb\xbfZ\xfcrich", "Z\xfcrich"}, // the parser must see the invalid byte
		"binary":            {"0\x00\x82\x00\r\n\xfc\r", "0\x00\x82\x00\r\n\xfc\r"},
	} {
		if err := os.WriteFile(path, []byte(tt.data), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := Read(path); err != nil || string(got) != tt.want {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, tt.want)
		}
	}
}

func TestDamagedUTF16(t *testing.T) {
	for name, data := range map[string]string{
		"odd_length":           "\xff\xfea\x00b",
		"lone_surrogate":       "\xff\xfe\x3d\xd8a\x00",
		"bytes_of_replacement": "\xff\xfe\xef\xbf\xbd\x00b",
	} {
		if got, err := Decode([]byte(data)); err == nil {
			t.Errorf("%s is decoded as %q", name, got)
		}
	}
}
