package identity

import (
	"fmt"
	"slices"

	"github.com/actor-consul/consul/messages/keyname"
)

// Default is the name of the only namespace, and of the only admin partition.
const Default = "default"

// IsDefault reports whether a namespace or partition is unset or the default one.
func IsDefault(name string) bool { return name == "" || Equal(name, Default) }

// Scope is a level of tenancy.
type Scope string

// The levels of tenancy.
const (
	Namespace Scope = "Namespace"
	Partition Scope = "Partition"
)

// ForeignError reports a namespace or partition other than the default one.
type ForeignError struct {
	Scope Scope
	Name  string
}

// Error implements error. Clients match the text after the colon, which is Consul's.
func (e *ForeignError) Error() string {
	return fmt.Sprintf("Invalid %s %.100q: %ss is a Consul Enterprise feature", Fold(string(e.Scope)), e.Name, e.Scope)
}

// Check returns a *ForeignError unless name is unset or the default.
func (s Scope) Check(name string) error {
	if IsDefault(name) {
		return nil
	}
	return &ForeignError{s, name}
}

// CheckTenancy returns a *ForeignError unless a namespace and a partition are both unset or the default.
func CheckTenancy(namespace, partition string) error {
	if err := Partition.Check(partition); err != nil {
		return err
	}
	return Namespace.Check(namespace)
}

// IncludesDefault reports whether each namespace or partition is unset, the default, or the wildcard.
func IncludesDefault(names ...string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return name != "*" && !IsDefault(name) })
}

// CheckIncludes is Check, but also accepts the wildcard.
func (s Scope) CheckIncludes(name string) error {
	if IncludesDefault(name) {
		return nil
	}
	return &ForeignError{s, name}
}

// ScopeOf reports whether a field or key of Consul's API names a namespace or a partition. It ignores case and underscores.
func ScopeOf(field string) (Scope, bool) {
	switch keyname.Fold(field) {
	case "namespace", "sourcens", "destinationns", "destinationnamespace", "evaluateinnamespace", "authmethodnamespace", "bindnamespace":
		return Namespace, true
	case "partition", "sourcepartition", "destinationpartition", "evaluateinpartition", "nodepartition":
		return Partition, true
	}
	return "", false
}
