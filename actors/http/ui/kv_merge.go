package ui

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/diff"
)

// edit replaces lines of a text.
type edit struct {
	from, to int // the first line, and the one behind the last; the first of the text is 0
	lines    string
}

// editsOf returns the edits that make one text into another, in order. Both end with an end of line.
func editsOf(before, after string) (all []edit) {
	at, open := 0, false
	for i, line := range strings.SplitAfter(string(diff.Diff("", []byte(before), "", []byte(after))), "\n") {
		if i < 3 || line == "" {
			continue // the names of the texts
		}
		switch line[0] {
		case '@':
			_, _ = fmt.Sscanf(line, "@@ -%d", &at) // the format is that of diff.Diff
			at, open = max(at-1, 0), false
			continue
		case ' ':
			at, open = at+1, false
			continue
		}
		if !open {
			all, open = append(all, edit{from: at, to: at}), true
		}
		if e := &all[len(all)-1]; line[0] == '-' {
			at++
			e.to = at
		} else {
			e.lines += line[1:]
		}
	}
	return all
}

// mergeLines returns a text with the changes of two users. It returns false if both have changed the same lines, or have added lines at
// the same place.
func mergeLines(base, mine, theirs string) (string, bool) {
	base += "\n"
	edits := slices.Concat(editsOf(base, mine+"\n"), editsOf(base, theirs+"\n"))
	slices.SortFunc(edits, func(a, b edit) int { return a.from + a.to - b.from - b.to })
	edits = slices.Compact(edits) // both have made the same change
	lines, at := strings.SplitAfter(base, "\n"), 0
	var out strings.Builder
	for i, e := range edits {
		if e.from < at || i > 0 && e.from == edits[i-1].from && e.to == edits[i-1].to {
			return "", false
		}
		out.WriteString(strings.Join(lines[at:e.from], "") + e.lines)
		at = e.to
	}
	return strings.TrimSuffix(out.String()+strings.Join(lines[at:], ""), "\n"), true
}

// mergeValues returns the value of a key with the changes of two users, or nil if they do not fit together.
func mergeValues(name string, base, mine, theirs []byte) []byte {
	if !isText(base) || !isText(mine) || !isText(theirs) {
		return nil
	}
	text, ok := mergeLines(string(readable(base)), string(readable(mine)), string(readable(theirs)))
	merged := []byte(text)
	if isMinified(mine) {
		merged = minified(merged, bytes.HasSuffix(mine, []byte("\n")))
	}
	if !ok || bytes.Equal(merged, mine) || findFault(expectedFormat(name, theirs, merged), merged) != nil {
		return nil
	}
	return merged
}

// maxNesting is how deep JSON may be to be indented. The size of the result grows with the square of the depth.
const maxNesting = 64

// indented returns JSON with one value in a line. It returns nil for other values.
func indented(value []byte) []byte {
	depth := 0
	for _, c := range value {
		switch c {
		case '{', '[':
			depth++
		case '}', ']':
			depth = max(depth-1, 0)
		}
		if depth > maxNesting {
			return nil
		}
	}
	var out bytes.Buffer
	if formatOf(value) != formatJSON || json.Indent(&out, bytes.TrimSpace(value), "", "  ") != nil {
		return nil
	}
	return out.Bytes()
}

// minified returns JSON without spaces, with an end of line or without. It returns other values as they are.
func minified(value []byte, endOfLine bool) []byte {
	var out bytes.Buffer
	if json.Compact(&out, value) != nil {
		return value
	}
	if endOfLine {
		out.WriteByte('\n')
	}
	return out.Bytes()
}

// isMinified reports that a value is JSON in one line, which minified makes again from its indented form.
func isMinified(value []byte) bool {
	tidy := indented(value)
	return bytes.ContainsRune(tidy, '\n') && bytes.Equal(value, minified(tidy, bytes.HasSuffix(value, []byte("\n"))))
}

// readable returns a value as people compare and edit it: minified JSON is indented.
func readable(value []byte) []byte {
	if isMinified(value) {
		return indented(value)
	}
	return value
}

// compare is diffRows for values as people read them. That both lack an end of line is no difference.
func compare(left, right []byte) []diffRow {
	left, right = readable(left), readable(right)
	lacksEnd := func(v []byte) bool { return isText(v) && !bytes.HasSuffix(v, []byte("\n")) }
	if lacksEnd(left) && lacksEnd(right) {
		for _, v := range []*[]byte{&left, &right} {
			if len(*v) > 0 {
				*v = append(slices.Clip(*v), '\n')
			}
		}
	}
	return diffRows(left, right)
}
