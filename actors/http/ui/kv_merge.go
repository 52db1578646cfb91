package ui

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/diff"

	"github.com/actor-consul/consul/messages/wire"
)

// content is the part of a key that users edit.
type content struct {
	value []byte
	flags uint64
}

// contentOf returns the content of a key, which may be nil.
func contentOf(e *wire.DirEntry) content {
	if e == nil {
		return content{}
	}
	return content{e.Value, e.Flags}
}

func (c content) equal(other content) bool {
	return c.flags == other.flags && bytes.Equal(c.value, other.value)
}

// changesTo compares the values and the flags.
func (c content) changesTo(next content) []diffRow {
	rows := compare(c.value, next.value)
	if c.flags != next.flags {
		rows = append(rows, diffRow{Left: fmt.Sprint(c.flags), Right: fmt.Sprint(next.flags), LeftOnly: true, RightOnly: true, Flags: true})
	}
	return rows
}

// mergeField returns the side that changed a field. It returns false if both changed it differently.
func mergeField[T comparable](base, mine, theirs T) (T, bool) {
	if mine == base {
		return theirs, true
	}
	return mine, theirs == base || theirs == mine
}

// mergeContents merges two users' changes to a key. It returns false if they conflict.
func mergeContents(name string, base, mine, theirs content) (content, bool) {
	flags, ok := mergeField(base.flags, mine.flags, theirs.flags)
	if value, whole := mergeField(string(base.value), string(mine.value), string(theirs.value)); whole {
		return content{[]byte(value), flags}, ok
	}
	value := mergeValues(name, base.value, mine.value, theirs.value)
	return content{value, flags}, ok && value != nil
}

// edit replaces lines of a text.
type edit struct {
	from, to int // the line range [from, to), counted from 0
	lines    string
}

// editsOf returns the edits that turn before into after, in order. Both must end with a newline.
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

// mergeLines performs a three-way merge. It returns false if the two sides changed the same lines, or inserted lines at the same place.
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

// mergeValues merges two users' changes to a key's value. It returns nil if they cannot be merged.
func mergeValues(name string, base, mine, theirs []byte) []byte {
	if !isText(base) || !isText(mine) || !isText(theirs) {
		return nil
	}
	text, ok := mergeLines(string(readable(base)), string(readable(mine)), string(readable(theirs)))
	merged := []byte(text)
	if isMinified(mine) {
		merged = minified(merged, bytes.HasSuffix(mine, []byte("\n")))
	}
	if !ok || findFault(expectedFormat(name, theirs, merged), merged) != nil {
		return nil
	}
	return merged
}

// maxNesting limits the depth of the JSON to indent, because the output grows with the square of the depth.
const maxNesting = 64

// indented formats JSON with one value per line. It returns nil if the input is not JSON or is nested too deeply.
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

// minified returns compact JSON, optionally with a trailing newline. Input that is not JSON is returned unchanged.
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

// isMinified reports whether a value is single-line JSON that minified can restore exactly from its indented form.
func isMinified(value []byte) bool {
	tidy := indented(value)
	return bytes.ContainsRune(tidy, '\n') && bytes.Equal(value, minified(tidy, bytes.HasSuffix(value, []byte("\n"))))
}

// readable prepares a value for comparing and editing: it indents minified JSON.
func readable(value []byte) []byte {
	if isMinified(value) {
		return indented(value)
	}
	return value
}

// compare calls diffRows on the readable form of two values. It ignores a trailing newline that both lack.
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
