package wire

import (
	"bytes"
	"runtime"
	"testing"
)

// TestLargeValueIsAllocatedOnce counts the bytes that are allocated to encode a large value, and to read it within a reservation.
func TestLargeValueIsAllocatedOnce(t *testing.T) {
	const size = 500_000
	request := &KVSRequest{DirEnt: DirEntry{Value: make([]byte, size)}}
	entry, _ := Encode(KVSRequestType, request)
	limits := map[string]uint64{"encode": size * 3 / 2, "read": size * 3} // the race detector doubles the cost of slices.Grow
	for name, run := range map[string]func() ([]byte, error){
		"encode": func() ([]byte, error) { return Encode(KVSRequestType, request) },
		"read": func() ([]byte, error) {
			reader := ValueReader{Grow: func(int) error { return nil }}
			return reader.Append(bytes.NewReader(entry[1:]), entry[:1:1], 2*size)
		},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got, err := run()
		runtime.ReadMemStats(&after)
		if err != nil || !bytes.Equal(got, entry) {
			t.Errorf("%s: %d bytes, want %d: %v", name, len(got), len(entry), err)
		}
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > limits[name] {
			t.Errorf("%s allocated %d bytes", name, allocated)
		}
	}
}
