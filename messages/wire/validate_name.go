package wire

import (
	"fmt"
	"strings"
	"unicode"
)

// MaxName is how long the name or ID of a node, a service or a check may be, in bytes.
const MaxName = 1024

// CheckName rejects a name or ID that would make its object hard for a user to find again. It applies only to new objects: stored objects
// stay valid.
func CheckName(what, name string) error { return checkName(what, name, MaxName) }

// CheckDerivedName is CheckName for an ID that an agent may have built from a valid one, such as "_service_maintenance:" and a service ID.
func CheckDerivedName(what, name string) error { return checkName(what, name, MaxName+64) }

func checkName(what, name string, limit int) error {
	if len(name) > limit {
		return fmt.Errorf("the %s has %d bytes. Must be at most %d", what, len(name), limit)
	}
	if strings.ContainsFunc(name, unicode.IsControl) {
		return fmt.Errorf("the %s %q contains a control character, such as a line break. Remove it", what, name)
	}
	return nil
}
