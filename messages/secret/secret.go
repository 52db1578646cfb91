// Package secret keeps credentials out of logs, errors and dumps.
//
// The types [Text], [URL], [Headers] and [Args] print as hidden with fmt, encoding/json, slog and zap. Code that needs the
// value calls Reveal. The msgpack and protobuf encoders see the underlying type, so the raft log, snapshots and RPC carry
// the value.
//
// A field must keep its plain type if its JSON is a stored format or part of the HTTP API, or if it belongs to
// supervisor.Config. Such a field has the tag secret:"text", secret:"url" or secret:"args". [Hide] copies any value without
// the secrets of both sorts, and every dump goes through it.
//
// Package fmt does not call the methods of a value that it reaches through an unexported field, or while it reports a wrong
// verb, such as %p for a Text or %s for a nested pointer. go vet rejects wrong verbs. Do not print the private state of an actor.
package secret

import (
	"encoding/json"
	"fmt"
)

// Hidden replaces a secret in output. As in Consul, it does not reveal whether the secret is set.
const Hidden = "hidden"

// Text is a token, a password or a private key.
type Text string

// Reveal returns the secret.
func (t Text) Reveal() string { return string(t) }

// String returns Hidden.
func (Text) String() string { return Hidden }

// Format implements fmt.Formatter.
func (Text) Format(f fmt.State, verb rune) { format(f, verb, Hidden) }

// MarshalText implements encoding.TextMarshaler. There is no UnmarshalText: decoders store the value as it is.
func (Text) MarshalText() ([]byte, error) { return []byte(Hidden), nil }

// URL is an address that may contain credentials. It prints as [HideURL] returns it.
type URL string

// Reveal returns the address with its credentials.
func (u URL) Reveal() string { return string(u) }

// String returns the address without its credentials.
func (u URL) String() string { return HideURL(string(u)) }

// Format implements fmt.Formatter.
func (u URL) Format(f fmt.State, verb rune) { format(f, verb, u.String()) }

// MarshalText implements encoding.TextMarshaler.
func (u URL) MarshalText() ([]byte, error) { return []byte(u.String()), nil }

// Headers are HTTP headers. Only their names are printed.
type Headers map[string][]string

// Reveal returns the headers with their values.
func (h Headers) Reveal() map[string][]string { return h }

// Format implements fmt.Formatter.
func (h Headers) Format(f fmt.State, verb rune) { format(f, verb, Hide(h).Reveal()) }

// MarshalJSON implements json.Marshaler.
func (h Headers) MarshalJSON() ([]byte, error) { return json.Marshal(Hide(h).Reveal()) }

// Args is a command line. Only the name of the program is printed.
type Args []string

// Reveal returns the program with its arguments.
func (a Args) Reveal() []string { return a }

// Format implements fmt.Formatter.
func (a Args) Format(f fmt.State, verb rune) { format(f, verb, Hide(a).Reveal()) }

// MarshalJSON implements json.Marshaler.
func (a Args) MarshalJSON() ([]byte, error) { return json.Marshal(Hide(a).Reveal()) }

// Format prints a struct without its secrets. A Format method passes its receiver converted to a type without methods.
func Format[T any](f fmt.State, verb rune, plain T) { format(f, verb, Hide(plain)) }

// JSON encodes a value without its secrets. A MarshalJSON method passes its receiver converted to a type without methods.
func JSON[T any](plain T) ([]byte, error) { return json.Marshal(Hide(plain)) }

func format(f fmt.State, verb rune, hidden any) {
	_, _ = fmt.Fprintf(f, fmt.FormatString(f, verb), hidden)
}
