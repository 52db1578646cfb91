// Package kvexport defines the JSON format of "consul kv export", and parses it for the CLI and the web interface.
package kvexport

import (
	"bytes"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/messages/identity"
)

// Entry is an exported key. The format is Consul's.
type Entry struct {
	Key   string `json:"key"`
	Flags uint64 `json:"flags"`
	Value []byte `json:"value"` // in base64
}

// strict accepts the same spellings as Consul's CLI, but no input that would be stored differently: a misspelled "value" would empty the key.
var strict = json.JoinOptions(jsonv1.DefaultOptionsV1(), jsonv1.ReportErrorsWithLegacySemantics(false),
	json.RejectUnknownMembers(true), jsontext.AllowDuplicateNames(false), jsontext.AllowInvalidUTF8(false))

// Parse returns the distinct keys in the output of "consul kv export" or of GET /v1/kv/?recurse.
func Parse(data []byte) ([]Entry, error) {
	var listed []struct {
		Entry
		CreateIndex, ModifyIndex, LockIndex uint64
		Session, Namespace, Partition       string
	}
	if err := json.Unmarshal(data, &listed, strict); err != nil {
		return nil, explain(data, err)
	}
	var entries []Entry
	known := map[string]Entry{}
	for i, e := range listed {
		if e.Key == "" {
			return nil, fmt.Errorf("entry %d has no key", i+1)
		}
		if err := identity.CheckTenancy(e.Namespace, e.Partition); err != nil {
			return nil, fmt.Errorf("entry %d: %w", i+1, err)
		}
		if first, repeated := known[e.Key]; !repeated {
			known[e.Key], entries = e.Entry, append(entries, e.Entry)
		} else if first.Flags != e.Flags || !bytes.Equal(first.Value, e.Value) {
			return nil, fmt.Errorf("entry %d repeats the key %q with a different value or flags; remove one of the two", i+1, e.Key)
		}
	}
	return entries, nil
}

// explain rewords a decoder's error in terms of the file instead of Go types.
func explain(data []byte, err error) error {
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return fmt.Errorf("line %d: invalid JSON: %w", 1+bytes.Count(data[:syntax.ByteOffset], []byte("\n")), syntax.Err)
	}
	var path []string
	if semantic, ok := errors.AsType[*json.SemanticError](err); ok {
		path = slices.Collect(semantic.JSONPointer.Tokens())
	}
	if len(path) < 2 {
		return errors.New(`expected the output of "consul kv export": a list of objects with key, flags and value`)
	}
	i, _ := strconv.Atoi(path[0]) // a position in the list
	want := "a string"
	switch field := strings.ToLower(path[1]); {
	case errors.Is(err, json.ErrUnknownName):
		return fmt.Errorf("entry %d has the unknown field %q; the fields are key, flags and value", i+1, path[1])
	case field == "value":
		want = "a string in base64"
	case field == "flags" || strings.HasSuffix(field, "index"):
		want = "an unsigned 64-bit integer"
	}
	return fmt.Errorf("entry %d: %q must be %s", i+1, path[1], want)
}
