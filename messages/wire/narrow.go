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

// LimitInt is a mapstructure hook that replaces a number too large for an int or uint32 with the nearest one that fits. The library would
// keep only its low bits, and turn a limit of 4294967297 into 1.
func LimitInt(_, to reflect.Type, value any) (any, error) {
	v := reflect.ValueOf(value)
	if !v.CanInt() && !v.CanUint() && !v.CanFloat() {
		return value, nil
	}
	n := v.Convert(reflect.TypeFor[float64]()).Float()
	switch {
	case to.Kind() == reflect.Int && n >= math.MaxInt:
		return math.MaxInt, nil
	case to.Kind() == reflect.Int && n <= math.MinInt:
		return math.MinInt, nil
	case to.Kind() == reflect.Uint32 && n > math.MaxUint32:
		return uint32(math.MaxUint32), nil
	}
	return value, nil
}
