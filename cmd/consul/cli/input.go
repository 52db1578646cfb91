package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/cmd/consul/config"
)

// ReadObject reads a file that has one object in HCL or JSON, or standard input if path is -.
func ReadObject(path string) (map[string]any, error) {
	operand := path
	if path != "-" {
		operand = "@" + path
	}
	text, err := ReadOperand(operand)
	if err != nil {
		return nil, err
	}
	return config.ParseObject(path, text)
}

// ReadInto reads an object as ReadObject does, and stores it in the fields of a type of the
// official client. A key that is no field is an error: it may be misspelt.
func ReadInto(path string, v any) error {
	raw, err := ReadObject(path)
	if err != nil {
		return err
	}
	text, err := json.Marshal(raw)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	fields := json.NewDecoder(bytes.NewReader(text))
	fields.DisallowUnknownFields()
	if err := fields.Decode(v); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// KeyOf returns the key or prefix in the first operand, or "" if there is none. It removes
// leading slashes, as the HTTP API does.
func KeyOf(operands []string) string {
	if len(operands) == 0 {
		return ""
	}
	return strings.TrimLeft(operands[0], "/")
}

// MaxOperand limits the data of a single write. A larger one would not fit in an entry of the Raft log.
const MaxOperand = 64 << 20

// ReadText is like ReadOperand, for data that is text: it returns the text in UTF-8, whatever
// program has saved it.
func ReadText(operand string) ([]byte, error) {
	data, err := ReadOperand(operand)
	if err != nil {
		return nil, err
	}
	return textfile.Decode(data)
}

// ReadOperand returns the data that an operand stands for: the content of FILE for @FILE,
// standard input for -, and otherwise the operand itself.
func ReadOperand(operand string) ([]byte, error) { return ReadOperandUpTo(operand, MaxOperand) }

// ReadOperandUpTo is like ReadOperand with another limit, which is a multiple of 1 MiB.
func ReadOperandUpTo(operand string, limit int) ([]byte, error) {
	name, input := "standard input", os.Stdin
	if path, isFile := strings.CutPrefix(operand, "@"); isFile {
		file, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer file.Close()
		name, input = path, file
	} else if operand != StandardStream {
		return []byte(operand), nil
	}
	data, err := io.ReadAll(io.LimitReader(input, int64(limit)+1))
	if len(data) > limit {
		return nil, fmt.Errorf("%s is larger than %d MiB; split the data into smaller parts", name, limit>>20)
	}
	return data, err
}

// StandardStream is the operand that stands for standard input or standard output.
const StandardStream = "-"
