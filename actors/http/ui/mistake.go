package ui

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/messages/lazyregexp"
)

// place finds where a mistake is in a text that a user has typed.
var place = lazyregexp.New(`at line (\d+), column (\d+)`)

// showPlace adds the line with the mistake to an error of the API that names its place in a text.
func (p *Problem) showPlace(text string) *Problem {
	if m := place().FindStringSubmatch(p.Text); m != nil {
		line, _ := strconv.Atoi(m[1]) // at most too long for a line of the text
		column, _ := strconv.Atoi(m[2])
		p.Code = pointAt(text, line, column)
	}
	return p
}

// pointAt returns a line of a text with a mark below a column. Both count from 1.
func pointAt(text string, line, column int) string {
	all := strings.Split(text, "\n")
	if line < 1 || line > len(all) || column < 1 {
		return ""
	}
	const around = 60 // characters that are shown before and after the mistake
	shown := []rune(strings.ReplaceAll(strings.ToValidUTF8(all[line-1], "?"), "\t", " "))
	at := min(column-1, len(shown))
	from, to := max(0, at-around), min(len(shown), at+around)
	number := strconv.Itoa(line) + ": "
	return number + string(shown[from:to]) + "\n" + strings.Repeat(" ", len(number)+at-from) + "^"
}

// placeOf returns the line and the column of a byte of a text. Both count from 1.
func placeOf(text string, at int) (line, column int) {
	before := text[:max(0, min(at, len(text)))]
	return strings.Count(before, "\n") + 1, len([]rune(before[strings.LastIndexByte(before, '\n')+1:])) + 1
}

// checkJSON returns a problem that names the place of a mistake in the form of JSON. The API names none.
func checkJSON(text string) *Problem {
	var any any
	err := json.Unmarshal([]byte(text), &any)
	if err == nil {
		return nil
	}
	p := &Problem{Status: 400, Title: "Invalid JSON", Text: strings.TrimSuffix(err.Error(), ".")}
	var syntax *json.SyntaxError
	if errors.As(err, &syntax) {
		line, column := placeOf(text, int(syntax.Offset)-1)
		p.Text += fmt.Sprintf(" at line %d, column %d", line, column)
		p.Code = pointAt(text, line, column)
	}
	p.Text += ". Nothing was saved."
	return p
}
