package wire

import (
	"bytes"
	"math"
	"reflect"
	"testing"
)

// numbers has an integer type in each kind of position, beside a field whose size is the same on all platforms.
type numbers[I int | int64, U uint | uint64] struct {
	Field    I
	Pointer  *I
	List     []I
	Map      map[string]I
	Unsigned U
	Fixed    int64
}

func TestNarrowed(t *testing.T) {
	for sent, want := range map[int64]int{
		0: 0, 5: 5, -5: -5, 200: 200, -200: -200, 70000: 70000, math.MaxInt32: math.MaxInt32, math.MinInt32: math.MinInt32,
		math.MaxInt32 + 1: math.MaxInt32, math.MaxUint32: math.MaxInt32, math.MaxInt64: math.MaxInt32,
		math.MinInt32 - 1: math.MinInt32, math.MinInt64: math.MinInt32,
	} {
		entry, err := Encode(0, &numbers[int64, uint64]{sent, &sent, []int64{1, sent}, map[string]int64{"a": sent}, 1 << 40, sent})
		if err != nil {
			t.Fatal(err)
		}
		original := bytes.Clone(entry)
		var got numbers[int, uint]
		err = Decode(narrowed(entry[1:], targetPlan(&got)), len(entry), &got)
		if err != nil || !reflect.DeepEqual(got, numbers[int, uint]{want, &want, []int{1, want}, map[string]int{"a": want}, math.MaxUint32, sent}) {
			t.Errorf("%d: got %+v, %v", sent, got, err)
		}
		var native numbers[int, uint]
		err = Decode(entry[1:], len(entry), &native)
		if err != nil || int64(native.Field) != min(max(sent, math.MinInt), math.MaxInt) {
			t.Errorf("%d: this platform decodes %d, %v", sent, native.Field, err)
		}
		if !bytes.Equal(entry, original) {
			t.Errorf("%d: the log entry was modified", sent)
		}
	}
}
