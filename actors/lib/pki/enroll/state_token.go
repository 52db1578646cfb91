package enroll

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"strings"
)

// tokenPrefix names the format, and lets secret scanners recognize a token.
const tokenPrefix = "consul-join-1."

// Token is the content of a join token. The leader trusts only ID and Secret; the other fields are for the new agent.
type Token struct {
	ID         string   `json:"id"`
	Secret     string   `json:"secret" secret:"text"`
	Cluster    string   `json:"cluster"` // empty if the token is older than its cluster
	Pin        string   `json:"ca"`
	Servers    []string `json:"rpc"`
	Datacenter string   `json:"dc"`
	Domain     string   `json:"domain"`
	Ephemeral  bool     `json:"ephemeral,omitempty"` // false in all tokens of 0.6.0

	Initial *Initial `json:"initial,omitempty"` // lets servers create the cluster
}

// Encode returns the token as one word.
func (t *Token) Encode() string {
	return tokenPrefix + base64.RawURLEncoding.EncodeToString([]byte(withChecksum(strings.TrimSuffix(toJSON(t), "}"))))
}

// checksumField starts the last field of a token's JSON object. Tokens of 0.5.0 lack it, and agents of 0.5.0 ignore it.
const checksumField = `,"sum":"`

// withChecksum completes a JSON object with the checksum of its fields.
func withChecksum(fields string) string { return fields + checksumField + Hash(fields)[:8] + `"}` }

// ContainsToken reports whether a string appears to include a join token, and so must not be printed.
func ContainsToken(text string) bool { return strings.Contains(text, tokenPrefix+"eyJ") } // base64 for {"

// ParseToken decodes a join token. It ignores whitespace, which copying from a terminal may insert. Errors never quote the input.
func ParseToken(text string) (*Token, error) {
	encoded, ok := strings.CutPrefix(strings.Join(strings.Fields(text), ""), tokenPrefix)
	if !ok {
		return nil, errors.New("it is not a join token, which starts with " + tokenPrefix + " Use the output of `consul join-token create`")
	}
	t := new(Token)
	data, err := base64.RawURLEncoding.DecodeString(encoded)
	fields, _, hasChecksum := strings.Cut(string(data), checksumField)
	err = errors.Join(err, json.Unmarshal(data, t))
	needsChecksum := hasChecksum || t.Initial != nil // no server verifies the initial secrets
	if err != nil || needsChecksum && string(data) != withChecksum(fields) || t.ID == "" || t.Secret == "" || t.Pin == "" || t.Datacenter == "" {
		return nil, errors.New("the join token is incomplete or damaged; it must be exactly the line that `consul join-token create` prints on standard output")
	}
	return t, nil
}
