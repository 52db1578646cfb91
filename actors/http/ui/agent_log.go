package ui

import (
	"bytes"
	"cmp"
	"net/http"
	"slices"
)

// logLevels are the levels that a reader of the log can choose, as in `consul monitor`.
var logLevels = []string{"trace", "debug", "info", "warn", "err"}

// logView is the page with the log. assets/log.js fills it.
type logView struct {
	Levels []string
	Level  string
	Text   string // the address of the log as text
}

func (r *pageRequest) logLevel() string {
	level := cmp.Or(r.Param("level"), "info")
	if !slices.Contains(logLevels, level) {
		return "info"
	}
	return level
}

// logPage shows the log of this agent. It reads nothing, so it has no live updates of its own.
func logPage(r *pageRequest) (any, error) {
	if !r.isOwn() {
		return nil, redirect(r.Link("overview"))
	}
	return &logView{logLevels, r.logLevel(), r.Link("agent", "log", "text")}, nil
}

// logText streams the log as text: the recent lines, and then each new one. It has only the lines that match
// the search.
func logText(r *pageRequest) (any, error) {
	if words := r.search(); len(words) > 0 {
		r.out = &matchingLines{ResponseWriter: r.out, words: words}
	}
	return nil, r.pass("/v1/agent/monitor", "", "loglevel", r.logLevel(), "showactor", "true")
}

// matchingLines is an http.ResponseWriter that leaves out the lines without the words.
type matchingLines struct {
	http.ResponseWriter
	words search
	begun []byte // a line without its end
}

// Write implements http.ResponseWriter.
func (m *matchingLines) Write(p []byte) (int, error) {
	m.begun = append(m.begun, p...)
	var matching []byte
	for {
		end := bytes.IndexByte(m.begun, '\n') + 1
		if end == 0 {
			break
		}
		if line := m.begun[:end]; m.words.matches(string(line)) {
			matching = append(matching, line...)
		}
		m.begun = m.begun[end:]
	}
	if len(matching) > 0 {
		if _, err := m.ResponseWriter.Write(matching); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// Unwrap returns the writer of the browser, for http.ResponseController.
func (m *matchingLines) Unwrap() http.ResponseWriter { return m.ResponseWriter }
