package textfile

import (
	"fmt"
	"io"
	"os"
	"strings"
)

// MaxCredential limits the size of a file with a token, key or certificates. It is ample for a system's CA bundle.
const MaxCredential = 4 << 20

// ReadCredential reads a file or pipe that holds a token, key or certificates. It decodes the content as [Decode] does, and returns it
// unchanged if that fails: a key store is binary, and the text around PEM blocks, which parsers skip, may have any encoding.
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
	return PEM(data), nil
}

// PEM decodes the content of a PEM file as [Decode] does, and returns it unchanged if that fails.
func PEM(data []byte) []byte {
	if text, err := Decode(data); err == nil {
		return text
	}
	return data
}

// ReadToken is [ReadCredential] for a credential that must be text. It removes the surrounding whitespace.
func ReadToken(path string) (string, error) {
	data, err := ReadCredential(path)
	if err != nil {
		return "", err
	}
	text, err := Decode(data)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return strings.TrimSpace(string(text)), nil
}
