package wire

import (
	"bytes"
	"fmt"
	"reflect"
)

// CheckMaps returns an error if the first value in buf is truncated or invalid, or has a non-map value where out expects a map.
//
// The msgpack library takes almost any value there for the start of a map, and parses its content as entries. A string could thus
// carry lengths and elements past all checks of size and density.
func CheckMaps(buf []byte, out any) error {
	_, err := targetPlan(out).check(buf, 0, visitor{})
	return err
}

// discarded is the plan for a value that the library skips.
var discarded = new(plan)

// targetPlan returns the plan for decoding into out. Like the library, it also accepts a reflect.Value.
func targetPlan(out any) *plan {
	switch v := out.(type) {
	case nil:
		return discarded
	case reflect.Value:
		return planOf(v.Type())
	default:
		return planOf(reflect.TypeOf(out))
	}
}

// visitor has the optional steps of a check.
type visitor struct {
	// unknown inspects a field that its struct lacks, and returns the plan for checking its value.
	unknown func(name string, value []byte) (*plan, error)
	// narrow rewrites the buffer so that each int and uint fits into 32 bits.
	narrow bool
}

// check checks one value, and returns the bytes after it.
func (p *plan) check(buf []byte, depth int, visit visitor) (rest []byte, err error) {
	for p.kind == asPointer {
		p = p.elem
	}
	e, fits := ParseElement(buf)
	switch {
	case !fits:
		return nil, errTruncated
	case p.shape == reflect.Map && e.Kind != MapElement && e.Kind != NilElement:
		return nil, fmt.Errorf("expected a map for %s, got type byte 0x%02x", p.typ, buf[0])
	case visit.narrow && e.Kind == IntegerElement && p.typ != nil:
		narrow(buf[:e.size()], p.typ.Kind())
		return buf[e.size():], nil
	case p.shape == reflect.Invalid || !e.isContainer():
		rest, _, err = skip(buf)
		return rest, err
	case depth > MaxDepth:
		return nil, fmt.Errorf("the message is nested more than %d levels deep", MaxDepth)
	case p.shape == reflect.Struct && e.Kind == MapElement:
		return p.checkFields(buf[e.Header:], e.Children/2, depth+1, visit)
	case p.shadows() && e.Children > 0: // the positions of its fields are ambiguous
		return nil, fmt.Errorf("expected a map for %s, got an array", p.typ)
	}
	rest = buf[e.Header:]
	for i := 0; i < int(e.Children) && err == nil; i++ {
		rest, err = p.child(i).check(rest, depth+1, visit)
	}
	return rest, err
}

// checkFields checks the n entries of a map that is decoded into a struct.
func (p *plan) checkFields(buf []byte, n int64, depth int, visit visitor) (rest []byte, err error) {
	for range n {
		name, size := parseString(buf)
		if size == 0 {
			if _, fits := ParseElement(buf); !fits {
				return nil, errTruncated
			}
			return nil, fmt.Errorf("expected a field name, got type byte 0x%02x", buf[0])
		}
		field := discarded
		switch f := p.byName[string(name)]; {
		case f != nil:
			field = f.plan
		case bytes.IndexByte(name, 0xff) >= 0: // the separator in the library's list of names, where this name could match another field
			return nil, fmt.Errorf("invalid field name %.64q", name)
		case visit.unknown != nil:
			if field, err = visit.unknown(string(name), buf[size:]); err != nil {
				return nil, err
			}
		}
		if buf, err = field.check(buf[size:], depth, visit); err != nil {
			return nil, err
		}
	}
	return buf, nil
}

// child returns the plan for the value at position i of an array or a map.
func (p *plan) child(i int) *plan {
	if p.shape == reflect.Struct && i >= len(p.children) {
		return discarded
	}
	return p.children[i%len(p.children)]
}
