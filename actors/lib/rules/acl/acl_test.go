package acl_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
)

// TestZeroCallerHasNoRights checks that a request without a caller is refused everything,
// even what is open to every caller.
func TestZeroCallerHasNoRights(t *testing.T) {
	read := acl.KeyRead("a")
	for _, c := range []struct {
		caller acl.Caller
		may    bool
	}{
		{acl.Caller{}, false}, {acl.Token(""), true}, {acl.Token("secret"), true}, {acl.Agent("leader"), true},
	} {
		for _, right := range []acl.Right{read, acl.Anyone} {
			if got := acl.Unrestricted(c.caller).Allows(right); got != c.may {
				t.Errorf("%s may %s: %t, want %t", c.caller, right, got, c.may)
			}
		}
	}
}

// TestCallersDiffer checks that caches, which have callers as keys, never take one for another.
func TestCallersDiffer(t *testing.T) {
	all := []acl.Caller{{}, acl.Token(""), acl.Token("a"), acl.Agent(""), acl.Agent("a")}
	seen := map[acl.Caller]bool{}
	for _, c := range all {
		if seen[c] {
			t.Errorf("%s is the same as another caller", c)
		}
		seen[c] = true
	}
}

func TestSecretIsNotPrinted(t *testing.T) {
	c := acl.Token("s3cr3t")
	for _, verb := range []string{"%s", "%v", "%q"} {
		if text := fmt.Sprintf(verb, c); strings.Contains(text, "s3cr3t") {
			t.Errorf("%s prints %s", verb, text)
		}
	}
	if secret, ok := c.Secret(); !ok || secret != "s3cr3t" {
		t.Errorf("secret %q, %t", secret, ok)
	}
}

func TestRightString(t *testing.T) {
	if got := acl.KeyWrite("app/a").String(); got != `key:write on "app/a"` {
		t.Error(got)
	}
	if got := acl.OperatorRead.String(); got != "operator:read" {
		t.Error(got)
	}
}
