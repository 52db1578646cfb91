package wire

import (
	"hash/maphash"
	"math"
	"reflect"
	"slices"
	"sort"
	"sync"
	"unicode/utf8"
)

// planDecoder decodes values by their plans. It expects the output of Go's encoders: struct fields are sorted by name, and each
// occurs at most once. It gives up on all other input, valid or not, and so has no errors of its own: the library then decodes
// the whole message again.
//
// Its methods decode into zero values, and return false to give up.
type planDecoder struct {
	buf   []byte
	at    int // the next byte; moving a slice instead would need a write barrier each time
	depth int

	// recent interns short strings, because names, statuses and metadata keys repeat.
	recent [256]string
}

const (
	// maxPlanDepth is so far below MaxDepth that the library alone decides what is nested too deeply.
	maxPlanDepth = MaxDepth / 2
	// maxRecentText is shorter than a UUID, so tokens and IDs, which rarely repeat, do not evict other strings.
	maxRecentText = 32
)

var (
	planDecoders = sync.Pool{New: func() any { return new(planDecoder) }}
	recentSeed   = maphash.MakeSeed()
)

// decodeByPlan decodes buf into out. If it returns false, out is unchanged.
func decodeByPlan(buf []byte, out any) bool {
	v := reflect.ValueOf(out)
	if v.Kind() != reflect.Pointer || v.IsNil() {
		return false
	}
	v = v.Elem()
	p := planOf(v.Type())
	if p.kind == byLibrary || !v.IsZero() {
		return false
	}
	d := planDecoders.Get().(*planDecoder)
	d.buf, d.at, d.depth = buf, 0, 0
	ok := d.value(p, v)
	d.buf = nil
	planDecoders.Put(d)
	if !ok {
		v.SetZero()
	}
	return ok
}

func (d *planDecoder) value(p *plan, v reflect.Value) bool {
	if d.left() == 0 {
		return false
	}
	tag := d.buf[d.at]
	if tag == tagNil {
		d.at++
		return true
	}
	switch p.kind {
	case asBool:
		d.at++
		v.SetBool(tag == tagTrue)
		return tag == tagTrue || tag == tagFalse
	case asInt:
		n, negative, ok := d.integer()
		v.SetInt(int64(n))
		return ok && negative == (int64(n) < 0) && v.Int() == int64(n)
	case asUint:
		n, negative, ok := d.integer()
		v.SetUint(n)
		return ok && !negative && v.Uint() == n
	case asFloat:
		bits, ok := d.number(8)
		f := math.Float64frombits(bits)
		v.SetFloat(f)
		return ok && tag == tagFloat64 && !math.IsNaN(f) && !math.IsInf(f, 0)
	case asString:
		s, ok := d.string()
		v.SetString(s)
		return ok
	case asBytes:
		b, ok := d.text()
		v.SetBytes(slices.Clip(append([]byte{}, b...)))
		return ok
	case asPointer:
		v.Set(reflect.New(v.Type().Elem()))
		return d.value(p.elem, v.Elem())
	case byLibrary:
		from := d.at
		return d.skip() && decode(d.buf[from:d.at], v.Addr()) == nil && checkJSON(v) == nil
	default:
		return d.container(p, v)
	}
}

// container decodes a slice, a map or a struct.
func (d *planDecoder) container(p *plan, v reflect.Value) bool {
	e, ok := ParseElement(d.buf[d.at:])
	if !ok || !e.isContainer() || (e.Kind == ArrayElement) != (p.kind == asSlice) || d.depth == maxPlanDepth {
		return false
	}
	n := int(e.Children)
	d.at += e.Header
	d.depth++
	switch p.kind {
	case asSlice:
		ok = d.slice(p, v, n)
	case asMap:
		ok = d.anyMap(p, v, n/2)
	case asStringMap:
		ok = d.stringMap(v, n/2)
	default:
		ok = d.fields(p, v, n/2)
	}
	d.depth--
	return ok
}

func (d *planDecoder) slice(p *plan, v reflect.Value, n int) bool {
	if n == 0 {
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
		return true
	}
	for i := range n {
		if i == v.Cap() { // memory for a long list is allocated as its elements turn out to exist
			v.Grow(min(n-i, max(i, 16)))
		}
		if v.SetLen(i + 1); !d.value(p.elem, v.Index(i)) {
			return false
		}
	}
	v.SetCap(n)
	return true
}

// maxMapHint limits the memory that a map gets before its elements are read.
const maxMapHint = 64

func (d *planDecoder) anyMap(p *plan, v reflect.Value, n int) bool {
	t := v.Type()
	v.Set(reflect.MakeMapWithSize(t, min(n, maxMapHint)))
	if n == 0 {
		return true
	}
	key, elem := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
	for range n {
		s, ok := d.string()
		if elem.SetZero(); !ok || !d.value(p.elem, elem) {
			return false
		}
		key.SetString(s)
		v.SetMapIndex(key, elem)
	}
	return v.Len() == n // repeated keys are left to the library
}

func (d *planDecoder) stringMap(v reflect.Value, n int) bool {
	m := make(map[string]string, min(n, maxMapHint))
	for range n {
		key, hasKey := d.string()
		value, hasValue := d.string()
		if !hasKey || !hasValue {
			return false
		}
		m[key] = value
	}
	v.Set(reflect.ValueOf(m))
	return true
}

func (d *planDecoder) fields(p *plan, v reflect.Value, n int) bool {
	next := 0 // the field that probably comes next
	for range n {
		at := next
		switch {
		case at < len(p.fields) && d.take(p.fields[at].zero):
			next++
			continue
		case at < len(p.fields) && d.take(p.fields[at].key):
		default:
			name, ok := d.text()
			if !ok {
				return false
			}
			if at = p.find(name); at < 0 && isPlainName(name) && d.skip() {
				continue
			}
			if at < next {
				return false
			}
		}
		if f := &p.fields[at]; !d.value(f.plan, f.of(v)) {
			return false
		}
		next = at + 1
	}
	return true
}

// find returns a field's index, or -1.
func (p *plan) find(name []byte) int {
	at := sort.Search(len(p.fields), func(i int) bool { return p.fields[i].name >= string(name) })
	if at == len(p.fields) || p.fields[at].name != string(name) {
		return -1
	}
	return at
}

// isPlainName reports whether the library ignores an unknown field of that name. It rejects an empty name, and may mistake
// a non-ASCII name for another field.
func isPlainName(name []byte) bool {
	return len(name) > 0 && !slices.ContainsFunc(name, func(b byte) bool { return b >= utf8.RuneSelf })
}

// left returns the number of bytes that are not read yet.
func (d *planDecoder) left() int { return len(d.buf) - d.at }

// take consumes the next bytes if they equal expected. An empty string never matches.
func (d *planDecoder) take(expected string) bool {
	n := len(expected)
	if n == 0 || n > d.left() || d.buf[d.at+n-1] != expected[n-1] || string(d.buf[d.at:d.at+n]) != expected {
		return false
	}
	d.at += n
	return true
}

// skip consumes a value. It gives up on extensions.
func (d *planDecoder) skip() bool {
	e, fits := ParseElement(d.buf[d.at:])
	if !fits || e.Kind == InvalidElement || e.Kind == ExtensionElement || d.depth == maxPlanDepth {
		return false
	}
	d.at += int(e.size())
	d.depth++
	for range e.Children {
		if !d.skip() {
			return false
		}
	}
	d.depth--
	return true
}

// number reads a tag, and returns the number in the next size bytes.
func (d *planDecoder) number(size int) (uint64, bool) {
	if d.left() <= size {
		return 0, false
	}
	d.at += 1 + size
	return bigEndian(d.buf[d.at-size : d.at]), true
}

// integer reads an integer of any size. A negative one is an int64.
func (d *planDecoder) integer() (n uint64, negative, ok bool) {
	switch tag := d.buf[d.at]; {
	case int8(tag) >= -32:
		d.at++
		return uint64(int8(tag)), int8(tag) < 0, true
	case tagUint8 <= tag && tag <= tagUint8+3:
		n, ok = d.number(1 << (tag - tagUint8))
		return n, false, ok
	case tagInt8 <= tag && tag <= tagInt8+3:
		size := 1 << (tag - tagInt8)
		n, ok = d.number(size)
		signed := int64(n<<(64-8*size)) >> (64 - 8*size)
		return uint64(signed), signed < 0, ok
	default:
		return 0, false, false
	}
}

// text reads a string or a byte string. The result shares memory with the message.
func (d *planDecoder) text() ([]byte, bool) {
	b, size := parseString(d.buf[d.at:])
	d.at += size
	return b, size > 0
}

func (d *planDecoder) string() (string, bool) {
	b, ok := d.text()
	if len(b) < 2 || len(b) > maxRecentText {
		return string(b), ok
	}
	recent := &d.recent[maphash.Bytes(recentSeed, b)%uint64(len(d.recent))]
	if *recent != string(b) {
		*recent = string(b)
	}
	return *recent, true
}
