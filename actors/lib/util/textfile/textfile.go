// Package textfile reads text that a person has saved, such as a configuration file or a token. Editors and shells may add a
// byte-order mark or use UTF-16, and the parsers accept neither.
package textfile

import (
	"bytes"
	"errors"
	"os"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode converts text with a byte-order mark to UTF-8 without one. It returns other data unchanged, so the caller's parser must
// reject invalid UTF-8. Note that encoding/json would replace it instead.
func Decode(data []byte) ([]byte, error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), data)
	if converted := !bytes.HasSuffix(data, text); converted && bytes.Contains(text, []byte("\ufffd")) { // the decoder reports no damage
		return nil, errors.New("the text is damaged UTF-16, or contains U+FFFD; save the file as UTF-8")
	}
	return text, err
}

// Read returns the content of a file, decoded as by [Decode].
func Read(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return Decode(data)
}

var lineEndings = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// UnixLines converts all line endings to \n. HCL needs that: a comment would continue past a carriage return.
func UnixLines(text []byte) []byte { return []byte(lineEndings.Replace(string(text))) }
