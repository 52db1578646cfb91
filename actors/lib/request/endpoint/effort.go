package endpoint

import (
	"errors"
	"io"
	"regexp"
	"unicode/utf8"
)

// ErrFilterTime is returned when a request's filters time out. Even a short regular expression can take seconds per string.
var ErrFilterTime = errors.New("the filter timed out after 5 seconds: use simpler regular expressions, without repetitions such as {0,1000}, or request fewer items")

// effort stops the evaluation of a request's filters when they time out or the request is cancelled.
type effort struct {
	ended func() error // see Env.Ended
	err   error        // why evaluation stopped; if set, the filters' results are invalid
}

// over reports whether evaluation must stop.
func (e *effort) over() bool {
	if e.err == nil && e.ended != nil {
		e.err = e.ended()
	}
	return e.err != nil
}

// shortText is the longest string, in bytes, that is matched without checking for cancellation. The largest regular expression takes less
// than a second on a string of this size.
const shortText = 4 << 10

func (e *effort) matches(re *regexp.Regexp, text string) bool {
	if e.over() {
		return false
	}
	if len(text) <= shortText {
		return re.MatchString(text)
	}
	return re.MatchReader(&longText{effort: e, text: text})
}

// longText reads a string, and returns io.EOF early if evaluation must stop.
type longText struct {
	effort *effort
	text   string
	at     int
	next   int // the offset of the next cancellation check
}

// ReadRune implements io.RuneReader.
func (t *longText) ReadRune() (rune, int, error) {
	if t.at >= t.next {
		if t.next += shortText / 16; t.effort.over() {
			return 0, 0, io.EOF
		}
	}
	if t.at == len(t.text) {
		return 0, 0, io.EOF
	}
	r, size := utf8.DecodeRuneInString(t.text[t.at:])
	t.at += size
	return r, size, nil
}
