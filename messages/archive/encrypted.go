package archive

import (
	"bufio"
	"bytes"
	"errors"
	"io"
)

// Encryption is the age format that wraps an archive. This package does not decrypt.
type Encryption string

// Each format is identified by its first bytes.
const (
	Unencrypted Encryption = ""
	Age         Encryption = "age-encryption.org/"
	ArmoredAge  Encryption = "-----BEGIN AGE "
)

// DetectEncryption returns the format of r without consuming any data.
func DetectEncryption(r *bufio.Reader) (Encryption, error) {
	start, err := r.Peek(max(len(Age), len(ArmoredAge)))
	if err != nil && !errors.Is(err, io.EOF) {
		return Unencrypted, err
	}
	for _, format := range []Encryption{Age, ArmoredAge} {
		if bytes.HasPrefix(start, []byte(format)) {
			return format, nil
		}
	}
	return Unencrypted, nil
}
