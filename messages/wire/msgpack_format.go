package wire

// An Element describes a msgpack value without the values nested in it. Its lengths may not fit into a 32-bit int.
type Element struct {
	Kind     ElementKind
	Header   int   // the size of the type byte and of the length after it, if there is one
	Bytes    int64 // the size of the data after the header
	Children int64 // the number of values in an array, or of keys and values in a map
}

// ElementKind is a family of msgpack formats.
type ElementKind uint8

// The kinds of elements.
const (
	IntegerElement ElementKind = iota
	BoolElement
	FloatElement
	StringElement // a string or a byte string
	ExtensionElement
	NilElement
	ArrayElement
	MapElement
	// InvalidElement is the unused type byte 0xc1, or an extension without data. The library would take the next value for that
	// extension's data, and so read the rest of the message differently from the checks in this package.
	InvalidElement
)

// The type bytes of msgpack. The larger sizes of a type follow its smallest one: 0xcd is a uint16.
const (
	tagSmallMap   = 0x80
	tagSmallArray = 0x90
	tagShortText  = 0xa0
	tagNil        = 0xc0
	tagUnused     = 0xc1
	tagFalse      = 0xc2
	tagTrue       = 0xc3
	tagBytes8     = 0xc4
	tagExt8       = 0xc7
	tagFloat32    = 0xca
	tagFloat64    = 0xcb
	tagUint8      = 0xcc
	tagInt8       = 0xd0
	tagFixedExt   = 0xd4
	tagText8      = 0xd9
	tagText16     = 0xda
	tagArray16    = 0xdc
	tagMap16      = 0xde
)

// formats maps a type byte to its element, before any length that follows the type byte is added.
//
// Source: https://github.com/msgpack/msgpack/blob/master/spec.md
var formats = newFormats()

func newFormats() (f [256]Element) {
	for tag := range f {
		f[tag] = Element{IntegerElement, 1, 0, 0}
	}
	for n := range int64(16) {
		f[tagSmallMap+n], f[tagSmallArray+n] = Element{MapElement, 1, 0, 2 * n}, Element{ArrayElement, 1, 0, n}
	}
	for n := range int64(32) {
		f[tagShortText+n] = Element{StringElement, 1, n, 0}
	}
	f[tagNil].Kind, f[tagUnused].Kind, f[tagFalse].Kind, f[tagTrue].Kind = NilElement, InvalidElement, BoolElement, BoolElement
	f[tagFloat32], f[tagFloat64] = Element{FloatElement, 1, 4, 0}, Element{FloatElement, 1, 8, 0}
	for i, size := range []int64{1, 2, 4, 8} {
		f[tagUint8+i].Bytes, f[tagInt8+i].Bytes = size, size
	}
	for i, size := range []int64{1, 2, 4, 8, 16} {
		f[tagFixedExt+i] = Element{ExtensionElement, 1, 1 + size, 0} // the extra byte is the extension's type
	}
	for i, size := range []int{1, 2, 4} {
		f[tagBytes8+i], f[tagText8+i] = Element{StringElement, 1 + size, 0, 0}, Element{StringElement, 1 + size, 0, 0}
		f[tagExt8+i] = Element{ExtensionElement, 1 + size, 1, 0}
	}
	for i, size := range []int{2, 4} {
		f[tagArray16+i], f[tagMap16+i] = Element{ArrayElement, 1 + size, 0, 0}, Element{MapElement, 1 + size, 0, 0}
	}
	return f
}

// ParseElement parses the header at the start of buf. It reports whether buf has room for the element's data, and for one byte
// per child.
func ParseElement(buf []byte) (e Element, fits bool) {
	if len(buf) == 0 {
		return Element{Kind: InvalidElement}, false
	}
	if e = formats[buf[0]]; 1 < e.Header && e.Header <= len(buf) {
		switch n := int64(bigEndian(buf[1:e.Header])); {
		case e.Kind == ArrayElement:
			e.Children = n
		case e.Kind == MapElement:
			e.Children = 2 * n
		case e.Kind == ExtensionElement && n == 0:
			e.Kind = InvalidElement
		default:
			e.Bytes += n
		}
	}
	return e, e.size()+e.Children <= int64(len(buf))
}

func (e Element) size() int64 { return int64(e.Header) + e.Bytes }

func (e Element) isContainer() bool { return e.Kind == ArrayElement || e.Kind == MapElement }

// parseString returns the content of the string or byte string at the start of buf, and its encoded size. The size is 0 if buf does
// not start with a complete string.
func parseString(buf []byte) (content []byte, size int) {
	if len(buf) > 0 && buf[0]&^31 == tagShortText { // most strings
		if size = 1 + int(buf[0]&31); size <= len(buf) {
			return buf[1:size], size
		}
	} else if e, fits := ParseElement(buf); fits && e.Kind == StringElement {
		return buf[e.Header:e.size()], int(e.size())
	}
	return nil, 0
}

// bigEndian returns the number in up to 8 bytes.
func bigEndian(buf []byte) (n uint64) {
	for _, b := range buf {
		n = n<<8 | uint64(b)
	}
	return n
}
