package textfile

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
)

// MaxCredential limits the size of a file with a token, key or certificates. It is ample for a system's CA bundle.
const MaxCredential = 4 << 20

// ReadCredential reads a file or pipe that holds a token, key or certificates, and decodes it as [Decode] does.
func ReadCredential(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return CredentialFrom(f)
}

// CredentialFrom is [ReadCredential] for an open file.
func CredentialFrom(f *os.File) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(f, MaxCredential+1))
	switch {
	case err != nil:
		return nil, err
	case len(data) > MaxCredential:
		return nil, fmt.Errorf("%s is larger than %d bytes", f.Name(), MaxCredential)
	}
	text, err := Decode(data)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", f.Name(), err)
	case bytes.Contains(text, []byte("-\x00B\x00E\x00G\x00I\x00N")): // ca_path would skip it like any file that is not PEM
		return nil, fmt.Errorf("%s is UTF-16 without a byte-order mark; save it as UTF-8", f.Name())
	}
	return text, nil
}

// ReadToken is [ReadCredential] for a text without NUL bytes, and omits the surrounding whitespace.
func ReadToken(path string) (string, error) {
	text, err := ReadCredential(path)
	if bytes.ContainsRune(text, 0) {
		return "", fmt.Errorf("%s contains a NUL byte; save it as UTF-8", path)
	}
	return strings.TrimSpace(string(text)), err
}
