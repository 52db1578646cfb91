package secret

import (
	"crypto/sha256"
	"encoding/hex"
)

// Digest returns a hash by which a random token can be recognized without storing it.
func Digest(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:])
}
