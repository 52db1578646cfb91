package wire

import (
	"errors"
	"regexp"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/lazyregexp"
)

// A RemoteError is the error that another agent has responded with. Consul's protocols send only its text, and this file is the only
// place that interprets it: errors.Is matches a RemoteError with the errors from NewError and NewErrorAfter.
//
// Errors repeat names that clients choose, with or without quotes. So a known text counts only at the beginning, or after wrappers.
type RemoteError string

// Error implements error.
func (e RemoteError) Error() string { return string(e) }

// wrapper matches a prefix that Consul's servers or ours put before a known error. Text that a client has chosen never follows one.
var wrapper = lazyregexp.New(`^(rpc error making call|(raft )?apply failed|Failed to apply [a-z -]+ request|failed inserting service` +
	`|Failed to sign CSR|write the CA state|failed to write peering|too many recent OIDC logins` +
	`|(auth method|Failed to generate an ACL token for node) "[\w.-]*"` +
	`|take a snapshot|this server has no state yet|leadership was lost before the snapshot was received[^:]*` +
	`|(Requested )?(token|policy|role|binding rule|auth method) (does not exist|has expired|is expired|not found in namespace \S+)` +
	`|no valid token ID provided|` + regexp.QuoteMeta(ErrNoACLsYet.Error()) + `|` + ErrNotBootstrapped.Error() + `|` + ErrNoLeader.Error() + `): `)

// Is implements the interface of errors.Is.
func (e RemoteError) Is(target error) bool {
	known, ok := target.(*knownError)
	if !ok {
		return false
	}
	for text := string(e); !known.begins(text); {
		prefix := wrapper().FindString(text)
		if prefix == "" {
			return false
		}
		text = text[len(prefix):]
	}
	return true
}

// Matches is errors.Is for an error that may come from Consul's Go client, whose type for responses has no Is method.
func Matches(err, target error) bool {
	response, _ := errors.AsType[api.StatusError](err)
	return errors.Is(err, target) || RemoteError(response.Body).Is(target)
}

// knownError is a sentinel error that other agents recognize by its text.
type knownError struct {
	text    string
	pattern func() *regexp.Regexp // nil: the error begins with text
}

// NewError returns a sentinel error that errors.Is also finds in a RemoteError. An error that wraps it must begin with its text, or
// with a prefix that is listed in wrapper.
func NewError(text string) error { return &knownError{text: text} }

// NewErrorAfter is NewError for a text that follows the regular expression before. That expression sees each quoted part as "".
func NewErrorAfter(before, text string) error {
	return &knownError{text, lazyregexp.New(`^(?:` + before + `)` + regexp.QuoteMeta(text))}
}

// Error implements error.
func (k *knownError) Error() string { return k.text }

var quotedPart = lazyregexp.New(`"(?:[^"\\]|\\.)*"`)

func (k *knownError) begins(text string) bool {
	if k.pattern == nil {
		return strings.HasPrefix(text, k.text)
	}
	return strings.Contains(text, k.text) && k.pattern().MatchString(quotedPart().ReplaceAllLiteralString(text, `""`))
}

// TextFrom returns err's text without the prefixes that precede the first of the targets that it matches, or "" if it matches none.
func TextFrom(err error, targets ...error) string {
	for _, target := range targets {
		if errors.Is(err, target) {
			text := err.Error()
			return text[max(0, strings.Index(text, target.Error())):]
		}
	}
	return ""
}
