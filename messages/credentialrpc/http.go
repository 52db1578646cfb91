package credentialrpc

import "strings"

// CreateTokenBody is the body of PUT /v1/join-tokens.
type CreateTokenBody struct {
	Server      bool
	Description string
	TTL         string // a positive duration; empty: one hour, or one year for ephemeral nodes
	MaxUses     int    // 0: unlimited
	FailedTTL   string `json:",omitempty"` // a positive duration makes the token's nodes ephemeral; see JoinToken
}

// RotateBody is the body of PUT /v1/operator/credentials/rotate.
type RotateBody struct {
	Keys
	Skip []string
}

// TokenIDLength is the number of lower-case base32 digits in a join token's ID.
const TokenIDLength = 12

// IsTokenID reports whether s has the form of a join token's ID. Anything else in its place may be a secret.
func IsTokenID(s string) bool {
	return len(s) == TokenIDLength && strings.Trim(s, "abcdefghijklmnopqrstuvwxyz234567") == ""
}
