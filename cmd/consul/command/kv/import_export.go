package kv

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/kvexport"
	"github.com/actor-consul/consul/messages/lazyregexp"
)

// parseExport returns the keys in the output of "consul kv export" or of GET /v1/kv/?recurse.
func parseExport(data []byte) ([]*api.KVPair, error) {
	entries, err := kvexport.Parse(data)
	pairs := make([]*api.KVPair, len(entries))
	for i, e := range entries {
		pairs[i] = &api.KVPair{Key: e.Key, Flags: e.Flags, Value: e.Value}
	}
	return pairs, err
}

// checkIsSettings returns an error if a document is what a faulty export leaves behind. Both kinds are valid YAML, and would be imported
// as keys named "key" and "value", or named after the error.
func checkIsSettings(document map[string]any) error {
	switch {
	case isEntry(document, false) || containsEntry(document):
		return errors.New(`the input has entries of "consul kv export", but not as a top-level list; pass only the entries, in [ and ]`)
	case isMessage(document):
		return errors.New(`the input looks like an error message, not like keys; repeat the export, or use "consul kv put" if this is a key`)
	default:
		return nil
	}
}

// entryFields are the fields of api.KVPair, in lower case.
var entryFields = []string{"key", "flags", "value", "createindex", "modifyindex", "lockindex", "session", "namespace", "partition"}

// isEntry reports whether an object has the shape of an exported key. Nested pairs of key and value are common in settings, so those
// also need flags.
func isEntry(object map[string]any, nested bool) bool {
	fields := map[string]any{}
	for name, value := range object {
		if name = strings.ToLower(name); !slices.Contains(entryFields, name) {
			return false
		}
		fields[name] = value
	}
	_, hasKey := fields["key"].(string)
	_, hasFlags := fields["flags"].(json.Number)
	value, hasValue := fields["value"].(string)
	_, notBase64 := base64.StdEncoding.DecodeString(value)
	return hasKey && notBase64 == nil && (hasFlags || hasValue && !nested)
}

func containsEntry(value any) bool {
	switch v := value.(type) {
	case map[string]any:
		return isEntry(v, true) || containsEntry(slices.Collect(maps.Values(v)))
	case []any:
		return slices.ContainsFunc(v, containsEntry)
	default:
		return false
	}
}

// messageStart matches the text before the first colon in the errors of this CLI, and of programs that often run or replace it.
var messageStart = lazyregexp.New(`(?i)^(error!?|warning|fatal|failed|permission denied|rpc error|unexpected response|the list|curl|ssh|sudo)( |$)`)

// isMessage reports whether a document consists only of sentences with a colon, at least one of which begins like an error.
func isMessage(document map[string]any) bool {
	found := false
	for name, value := range document {
		text, isText := value.(string)
		starts := messageStart().MatchString(name)
		isSentence := strings.Contains(name, " ") || starts && strings.Contains(text, " ")
		if !isText || !isSentence {
			return false
		}
		found = found || starts
	}
	return found
}
