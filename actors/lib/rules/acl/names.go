package acl

import (
	"errors"
	"fmt"
	"strings"
)

// The characters of names.
const (
	lower = "abcdefghijklmnopqrstuvwxyz0123456789-_"
	mixed = lower + "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
)

// The lengths of names.
const (
	maxPolicyName     = 128
	maxRoleName       = 256
	maxAuthMethodName = 128
	maxIdentityName   = 256
)

const invalidIdentity = "has an invalid name. Only lowercase alphanumeric characters, '-' and '_' are allowed"

// consists reports whether a name has only these characters, and between 1 and most of them.
func consists(name, characters string, most int) bool {
	return name != "" && len(name) <= most && strings.Trim(name, characters) == ""
}

// validIdentity reports whether a service or node can have an identity by this name.
func validIdentity(name string) bool {
	return consists(name, lower, maxIdentityName) && strings.Trim(name, "-_") == name
}

// CheckPolicyName returns an error if a policy cannot have this name.
func CheckPolicyName(name string) error {
	switch {
	case name == "":
		return errors.New("Invalid Policy: no Name is set")
	case len(name) > maxPolicyName:
		return fmt.Errorf("Invalid Policy: invalid Name. Length must be greater than 0 and less than %d", maxPolicyName)
	case strings.HasPrefix(name, "/") || strings.HasPrefix(name, BuiltinPrefix):
		return fmt.Errorf("Invalid Policy: invalid Name. Names cannot be prefixed with '/' or '%s'", BuiltinPrefix)
	case !consists(strings.Replace(name, "/", "", 1), mixed, maxPolicyName):
		return errors.New("Invalid Policy: invalid Name. Only alphanumeric characters, a single '/', '-' and '_' are allowed")
	}
	return nil
}

// CheckRoleName returns an error if a role cannot have this name.
func CheckRoleName(name string) error { return checkName("Role", name, maxRoleName) }

// CheckAuthMethodName returns an error if an auth method cannot have this name.
func CheckAuthMethodName(name string) error { return checkName("Auth Method", name, maxAuthMethodName) }

func checkName(object, name string, most int) error {
	switch {
	case name == "":
		return fmt.Errorf("Invalid %s: no Name is set", object)
	case !consists(name, mixed, most):
		return fmt.Errorf("Invalid %s: invalid Name. Only alphanumeric characters, '-' and '_' are allowed", object)
	}
	return nil
}

// CheckServiceIdentity returns an error if the identity of a service cannot have this name. The
// identity belongs to a "role" or a "token".
func CheckServiceIdentity(service, owner string) error {
	switch {
	case service == "":
		return fmt.Errorf("Service identity is missing the service name field on this %s", owner)
	case !validIdentity(service):
		return fmt.Errorf("Service identity %q %s", service, invalidIdentity)
	}
	return nil
}

// CheckNodeIdentity returns an error if the identity of a node cannot have this name and
// datacenter. The identity belongs to a "role" or a "token".
func CheckNodeIdentity(node, datacenter, owner string) error {
	switch {
	case node == "":
		return fmt.Errorf("Node identity is missing the node name field on this %s", owner)
	case datacenter == "":
		return fmt.Errorf("Node identity is missing the datacenter field on this %s", owner)
	case !validIdentity(node):
		return errors.New("Node identity " + invalidIdentity)
	}
	return nil
}
