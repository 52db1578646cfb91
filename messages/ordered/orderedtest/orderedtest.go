// Package orderedtest builds ordered maps for tests.
package orderedtest

import "github.com/actor-consul/consul/messages/ordered"

// Of returns an ordered map with the same entries.
func Of[V any](entries map[string]V) (m ordered.Map[V]) {
	for key, value := range entries {
		m.Set(key, value)
	}
	return m
}
