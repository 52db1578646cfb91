// Package plural formats numbers with regular English nouns.
package plural

import "strconv"

// Count returns a number with its noun: "1 node", "2 nodes".
func Count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return strconv.Itoa(n) + " " + noun
}
