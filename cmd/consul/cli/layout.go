package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"text/tabwriter"
	"unicode"
	"unicode/utf8"
)

// Gap is the space between two columns. WideGap is for commands where Consul's output has
// more space.
const (
	Gap     = "  "
	WideGap = "      "
)

// Align formats rows as a table whose columns are as wide as their widest cell. The last
// cell of a row is not padded, and no line ends in a space.
func Align(rows [][]string) string { return AlignWith(Gap, rows) }

// AlignWith is align with another space between the columns.
func AlignWith(gap string, rows [][]string) string {
	// The last cell can be a binary value, so tabwriter gets a placeholder: a tag, which has no width. UTF-8 has neither byte.
	const escape, placeholder = "\xff", "<\xfe>"
	columns := 0
	for _, row := range rows {
		columns = max(columns, len(row))
	}
	var table strings.Builder
	w := tabwriter.NewWriter(&table, 0, 0, len(gap), ' ', tabwriter.StripEscape|tabwriter.FilterHTML)
	lines := make([]string, len(rows))
	for i, row := range rows {
		if len(row) > 0 {
			row, lines[i] = row[:len(row)-1], row[len(row)-1]
		}
		for _, cell := range row {
			fmt.Fprint(w, escape, cell, escape, "\t")
		}
		fmt.Fprintln(w, placeholder+strings.Repeat("\t", columns-len(row))) // a shorter row would end the columns
	}
	_ = w.Flush() // a strings.Builder never fails
	for i, rest := 0, table.String(); i < len(lines); i++ {
		start, padding, _ := strings.Cut(rest, placeholder)
		_, rest, _ = strings.Cut(padding, "\n")
		lines[i] = strings.TrimRight(start+lines[i], " ")
	}
	return strings.Join(lines, "\n")
}

// Indent puts two spaces in front of each line that is not empty.
func Indent(text string) string {
	lines := strings.Split(strings.Trim(text, "\n"), "\n")
	for i, line := range lines {
		if line != "" {
			lines[i] = Gap + line
		}
	}
	return strings.Join(lines, "\n")
}

// Printable replaces control characters, line breaks and invalid UTF-8 by Go's escape
// sequences. Use it for all values from other agents, such as names and tags: they could
// contain terminal escape sequences.
func Printable(s string) string {
	if !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r > '~' }) {
		return s
	}
	var b strings.Builder
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		invalid := r == utf8.RuneError && size == 1
		if r == '\t' || unicode.IsPrint(r) && !invalid {
			b.WriteString(s[:size])
		} else {
			quoted := strconv.Quote(s[:size])
			b.WriteString(quoted[1 : len(quoted)-1])
		}
		s = s[size:]
	}
	return b.String()
}

// PrintableLines is printable for text of several lines.
func PrintableLines(text string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		lines[i] = Printable(line)
	}
	return strings.Join(lines, "\n")
}

// ToJSON formats v as Consul's commands do: over several lines, indented by three spaces.
// It panics if v has a type that JSON cannot represent.
func ToJSON(v any) string {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "   ")
	if err := enc.Encode(v); err != nil {
		panic("layout: " + err.Error())
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// Lines formats one printable line for each item.
func Lines[T any](items []T, line func(T) string) string {
	lines := make([]string, len(items))
	for i, item := range items {
		lines[i] = Printable(line(item))
	}
	return strings.Join(lines, "\n")
}
