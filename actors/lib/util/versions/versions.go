// Package versions compares versions of Consul, Envoy and this program by their first two numbers.
package versions

import "fmt"

// Minor is a version without its patch number.
type Minor struct{ Major, Minor int }

// Of parses a version such as 1.16.4 or 1.17.0dev. An invalid version is 0.0.
func Of(version string) (v Minor) {
	if _, err := fmt.Sscanf(version, "%d.%d", &v.Major, &v.Minor); err != nil {
		return Minor{}
	}
	return v
}

// Before reports whether v is older than other.
func (v Minor) Before(other Minor) bool {
	return v.Major < other.Major || v.Major == other.Major && v.Minor < other.Minor
}
