package ui

import (
	"strings"

	"github.com/rogpeppe/go-internal/diff"
)

// diffRow is a line of two texts side by side.
type diffRow struct {
	Left, Right         string
	LeftOnly, RightOnly bool // the text of this side is not in the other one
	Gap                 bool // lines that are alike are left out here
	Flags               bool // the row compares the flags, not a line
}

// diffRows compares two values line by line. Values that are not text are compared as hexadecimal numbers. Lines
// that are alike are left out, except for a few around each difference.
func diffRows(left, right []byte) []diffRow {
	if !isText(left) || !isText(right) {
		left, right = []byte(hexLines(left)+"\n"), []byte(hexLines(right)+"\n")
	}
	var rows []diffRow
	open := 0 // the first row that may lack its right side
	text := strings.ReplaceAll(string(diff.Diff("", left, "", right)), "\n\\ No newline at end of file", " (no trailing newline)")
	for i, line := range strings.Split(text, "\n") {
		if i < 3 || line == "" {
			continue // the names of the texts
		}
		kind, line := line[0], line[1:]
		switch kind {
		case '@':
			if !strings.HasPrefix(line, "@ -1,") && !strings.HasPrefix(line, "@ -0,") {
				rows = append(rows, diffRow{Gap: true})
			}
		case '-':
			rows = append(rows, diffRow{Left: line, LeftOnly: true})
			continue
		case '+':
			if open < len(rows) {
				rows[open].Right, rows[open].RightOnly = line, true
				open++
				continue
			}
			rows = append(rows, diffRow{Right: line, RightOnly: true})
		default:
			rows = append(rows, diffRow{Left: line, Right: line})
		}
		open = len(rows)
	}
	return rows
}
