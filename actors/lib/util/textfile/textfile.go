// Package textfile reads text that a person has written and saved, such as a configuration
// file, a service definition or the JSON of a key-value import.
//
//	cmd, actors ──bytes──▶ textfile ──UTF-8──▶ their parsers
//
// Editors and shells save text in several encodings. The parsers know UTF-8 only: they refuse
// a byte-order mark, and some of them replace the letters of other encodings by question
// marks without an error.
package textfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"unicode/utf16"
	"unicode/utf8"
)

// Error says why text cannot be decoded.
type Error struct {
	Line int // from 1
	Text string
}

// Error implements error.
func (e *Error) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Text) }

// Byte-order marks. That of UTF-32 in little-endian order begins with that of UTF-16.
var (
	markUTF8    = []byte{0xef, 0xbb, 0xbf}
	markUTF16LE = []byte{0xff, 0xfe}
	markUTF16BE = []byte{0xfe, 0xff}
	markUTF32LE = []byte{0xff, 0xfe, 0, 0}
	markUTF32BE = []byte{0, 0, 0xfe, 0xff}
)

const advice = "save the file as UTF-8"

// Decode returns the text in UTF-8, without a byte-order mark, and with lines that end in \n. It
// decodes UTF-8 and UTF-16. Any other encoding is an [*Error]: nothing in such a text says which
// encoding it is, and a wrong guess would change names and values without a word.
func Decode(data []byte) ([]byte, error) {
	text, err := decode(data)
	if err != nil || !bytes.ContainsRune(text, '\r') {
		return text, err
	}
	if !bytes.ContainsRune(text, '\n') { // as some editors on a Mac save it
		return bytes.ReplaceAll(text, []byte("\r"), []byte("\n")), nil
	}
	return bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), nil
}

func decode(data []byte) ([]byte, error) {
	switch {
	case bytes.HasPrefix(data, markUTF32LE), bytes.HasPrefix(data, markUTF32BE):
		return nil, &Error{Line: 1, Text: "the text is in UTF-32; " + advice}
	case bytes.HasPrefix(data, markUTF16LE):
		return decodeUTF16(data[2:], binary.LittleEndian)
	case bytes.HasPrefix(data, markUTF16BE):
		return decodeUTF16(data[2:], binary.BigEndian)
	case isUTF16(data, 0, 1):
		return decodeUTF16(data, binary.LittleEndian)
	case isUTF16(data, 1, 0):
		return decodeUTF16(data, binary.BigEndian)
	}
	data = bytes.TrimPrefix(data, markUTF8)
	if !utf8.Valid(data) {
		return nil, notUTF8(data)
	}
	return data, nil
}

// Read returns the text of a file, decoded as by [Decode]. The error has the path.
func Read(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text, err := Decode(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// isUTF16 reports whether the first two characters are ASCII in UTF-16. The arguments are the
// places of the letter and of the zero in the two bytes of a character. The formats that people
// write begin with ASCII, and have no zero bytes in UTF-8.
func isUTF16(data []byte, letter, zero int) bool {
	return len(data) >= 4 && data[letter] != 0 && data[zero] == 0 && data[2+letter] != 0 && data[2+zero] == 0
}

func decodeUTF16(data []byte, order binary.ByteOrder) ([]byte, error) {
	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = order.Uint16(data[2*i:])
	}
	text := make([]byte, 0, len(units))
	for i := 0; i < len(units); i++ {
		r := rune(units[i])
		if utf16.IsSurrogate(r) {
			if r = utf8.RuneError; i+1 < len(units) {
				r = utf16.DecodeRune(rune(units[i]), rune(units[i+1]))
			}
			if r == utf8.RuneError {
				return nil, damaged(text)
			}
			i++
		}
		text = utf8.AppendRune(text, r)
	}
	if len(data)%2 != 0 {
		return nil, damaged(text)
	}
	return text, nil
}

// damaged returns the error for UTF-16 that is invalid after text.
func damaged(text []byte) error {
	return &Error{Line: lineAt(text), Text: "the text is in UTF-16 and damaged here; " + advice}
}

// notUTF8 returns the error for text in an unknown encoding. It names the place of the first
// byte that is wrong, but does not quote the line: it may have a secret.
func notUTF8(data []byte) error {
	at := 0
	for at < len(data) {
		r, size := utf8.DecodeRune(data[at:])
		if r == utf8.RuneError && size == 1 {
			break
		}
		at += size
	}
	column := utf8.RuneCount(data[bytes.LastIndexByte(data[:at], '\n')+1:at]) + 1
	return &Error{Line: lineAt(data[:at]), Text: fmt.Sprintf(
		"character %d is not UTF-8 (byte 0x%02X): the text is in another encoding, such as Windows-1252 or Latin-1; %s", column, data[at], advice)}
}

// lineAt returns the line of the character after text.
func lineAt(text []byte) int { return bytes.Count(text, []byte("\n")) + 1 }
