// Package keyname compares the keys of settings, which ignore case and underscores: LeafCertTTL is leaf_cert_ttl. Decoders, redaction
// and permission checks all use it, so that a decoder accepts no spelling that a check overlooks.
package keyname

import (
	"strings"
	"unicode"
)

// Fold returns the form that all spellings of a key share: lower case, without underscores.
//
// Three other letters fold to ASCII. encoding/json and mapstructure accept the Kelvin sign for k and the long s for s. Config entries
// and configuration files accept the dotted capital I for i.
func Fold(key string) string {
	return strings.Map(func(r rune) rune {
		switch r {
		case '_':
			return -1
		case 'ſ':
			return 's'
		}
		return unicode.ToLower(r)
	}, key)
}

// Equal reports whether two keys name the same setting.
func Equal(a, b string) bool { return Fold(a) == Fold(b) }
