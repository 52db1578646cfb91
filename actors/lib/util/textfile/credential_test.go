package textfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReadCredential(t *testing.T) {
	const failed = "error"
	for _, tt := range []struct{ content, credential, token string }{
		{"\xef\xbb\xbfab\r\n", "ab\r\n", "ab"},
		{"\xff\xfea\x00b\x00\r\x00\n\x00", "ab\r\n", "ab"},
		{"M\xfcller\r\nab", "M\xfcller\r\nab", "M\xfcller\r\nab"},
		{"a\x00b\x00", "a\x00b\x00", failed},
		{"-\x00-\x00B\x00E\x00G\x00I\x00N\x00", failed, failed},
		{"\xff\xfe-\x00B\x00E\x00G\x00I\x00N\x00", "-BEGIN", "-BEGIN"},
		{strings.Repeat("a", MaxCredential+1), failed, failed},
	} {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, []byte(tt.content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := ReadCredential(path); (err != nil) != (tt.credential == failed) || err == nil && string(got) != tt.credential {
			t.Errorf("ReadCredential of %.20q: got %.20q, %v", tt.content, got, err)
		}
		if got, err := ReadToken(path); (err != nil) != (tt.token == failed) || err == nil && got != tt.token {
			t.Errorf("ReadToken of %.20q: got %.20q, %v", tt.content, got, err)
		}
	}
}
