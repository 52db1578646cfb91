// Package nearest finds the known word that is most similar to an unknown one, to suggest
// a command, a flag or a field for a mistyped one.
package nearest

import "strings"

// maxLength is the length of the longest word that is compared. The time for a comparison
// is the product of both lengths, and users can type a word of any length.
const maxLength = 64

// Word returns the candidate that is most similar to word, or "" if none is similar: that
// of [Typo], or else the first one that begins with word. Case does not matter.
func Word(word string, candidates []string) string {
	if best := Typo(word, candidates); best != "" || len(word) < 2 || len(word) > maxLength {
		return best
	}
	word = strings.ToLower(word)
	for _, c := range candidates {
		if strings.HasPrefix(strings.ToLower(c), word) {
			return c
		}
	}
	return ""
}

// Typo returns the candidate with the smallest edit distance, if that is small enough for a
// typing error, or "". Of equal distances the first wins. Case does not matter.
func Typo(word string, candidates []string) string {
	if len(word) > maxLength {
		return ""
	}
	word = strings.ToLower(word)
	best, bestDistance := "", 1+max(1, len(word)/3)
	for _, c := range candidates {
		if d := editDistance(word, strings.ToLower(c)); d < bestDistance {
			best, bestDistance = c, d
		}
	}
	return best
}

// editDistance returns the number of insertions, deletions, replacements and swaps of
// adjacent letters that turn a into b.
func editDistance(a, b string) int {
	before := make([]int, len(b)+1) // the row of a[:i-2]
	last := make([]int, len(b)+1)   // the row of a[:i-1]
	row := make([]int, len(b)+1)    // the row of a[:i]
	for j := range last {
		last[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(last[j]+1, row[j-1]+1, last[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
		before, last, row = last, row, before
	}
	return last[len(b)]
}
