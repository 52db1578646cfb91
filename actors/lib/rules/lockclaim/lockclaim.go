// Package lockclaim defines the value that `consul lock` stores in the keys that it locks.
//
// A lock delay protects a former holder that may still be running. If that holder has lost its session, for example because its agent
// restarted, it cannot wait for the delay to pass without stopping its command. The claim lets the leader recognize the holder, and
// exempt it from its own delay. Consul ignores the value.
package lockclaim

import "encoding/json"

// Claim names the session that has locked a key. It stays in the key when the session is invalidated.
type Claim struct {
	Session string `json:"LockSession"`
	Resumes string `json:",omitempty"` // the same holder's previous session
}

// Parse returns the claim in a key's value, or the zero Claim for any other value.
func Parse(value []byte) Claim {
	var c Claim
	if json.Unmarshal(value, &c) != nil {
		return Claim{}
	}
	return c
}

// Encode returns the claim as a key's value.
func (c Claim) Encode() []byte {
	value, _ := json.Marshal(c) // strings always encode
	return value
}

// Resumes reports whether a new value comes from the holder that wrote the stored one. A copy of the stored value does not.
func Resumes(value, stored []byte) bool {
	former := Parse(value).Resumes
	return former != "" && former == Parse(stored).Session
}
