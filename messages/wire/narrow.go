package wire

import (
	"bytes"
	"encoding/binary"
	"math"
	"reflect"
)

// narrowed returns a copy of a checked value in which each int and uint is limited to 32 bits. A 64-bit agent accepts larger numbers,
// such as 4294967295 for "no limit". Without this, a 32-bit agent could not decode the whole entry or response.
func narrowed(value []byte, p *plan) []byte {
	value = bytes.Clone(value)
	_, _ = p.check(value, 0, visitor{narrow: true})
	return value
}

// narrow replaces an encoded integer with the nearest one that fits into a 32-bit int or uint. It keeps the encoding's size. It leaves
// numbers that a 64-bit agent also rejects, so that all servers reject the same entries.
func narrow(encoded []byte, kind reflect.Kind) {
	d := planDecoder{buf: encoded}
	n, negative, _ := d.integer()
	switch {
	case kind == reflect.Int && negative == (int64(n) < 0):
		n = uint64(min(max(int64(n), math.MinInt32), math.MaxInt32))
	case kind == reflect.Uint && !negative:
		n = min(n, math.MaxUint32)
	}
	digits := encoded[1:]
	copy(digits, binary.BigEndian.AppendUint64(nil, n)[8-len(digits):])
}

// LimitInt is a mapstructure hook that replaces a number too large for an int with the largest int. With 32 bits, the library would turn
// a limit of 4294967295 into -1.
func LimitInt(_, to reflect.Type, value any) (any, error) {
	v := reflect.ValueOf(value)
	tooLarge := v.CanInt() && v.Int() > math.MaxInt || v.CanUint() && v.Uint() > math.MaxInt || v.CanFloat() && v.Float() >= math.MaxInt
	if tooLarge && to.Kind() == reflect.Int {
		return math.MaxInt, nil
	}
	return value, nil
}
