package unknownfield

import (
	"bytes"
	"encoding/json"
)

// jsonCursor walks through JSON that a decoder has accepted, and allocates nothing. In other text it finds nonsense, but it
// comes to an end.
type jsonCursor struct{ rest []byte }

// peek returns the first byte of the next token, or 0 at the end.
func (c *jsonCursor) peek() byte {
	for ; len(c.rest) > 0; c.rest = c.rest[1:] {
		if b := c.rest[0]; b > ' ' && b != ':' {
			return b
		}
	}
	return 0
}

// take moves over n bytes, and returns them.
func (c *jsonCursor) take(n int) []byte {
	n = min(n, len(c.rest))
	taken := c.rest[:n]
	c.rest = c.rest[n:]
	return taken
}

// next moves to the next member of an object or a list. The cursor is at the opening bracket, or behind a member. After the last
// member, next returns false and moves behind the closing bracket.
func (c *jsonCursor) next() bool {
	if b := c.peek(); b == '{' || b == '[' || b == ',' {
		c.take(1)
	}
	if b := c.peek(); b == '}' || b == ']' || b == 0 {
		c.take(1)
		return false
	}
	return true
}

// name returns the name of a member of an object, and moves to its value.
func (c *jsonCursor) name() []byte {
	quoted := c.skip()
	if len(quoted) >= 2 && bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	var name string
	_ = json.Unmarshal(quoted, &name) // the decoder has accepted it
	return []byte(name)
}

// skip moves behind a value, and returns its text.
func (c *jsonCursor) skip() []byte {
	begin, from := c.peek(), c.rest
	switch begin {
	case '{', '[':
		for c.next() {
			if begin == '{' {
				c.skip()
			}
			c.skip()
		}
		return from[:len(from)-len(c.rest)]
	case '"':
		end := 1
		for ; end < len(from) && from[end] != '"'; end++ {
			if from[end] == '\\' {
				end++
			}
		}
		return c.take(end + 1)
	default:
		end := 1
		for end < len(from) && from[end] > ' ' && from[end] != ',' && from[end] != '}' && from[end] != ']' {
			end++
		}
		return c.take(end)
	}
}
