package frame

import "fmt"

// Limits bound the size of a body, and the memory that decoding it takes.
//
// A limit on the bytes alone does not bound the memory: an empty map is one byte, and may be
// decoded into a struct of several hundred bytes. So the number of elements, and that of
// arrays and maps, is limited in proportion to the bytes. Real messages stay far below these
// limits, because they contain the name of each field.
type Limits struct {
	// Bytes is the maximum length of a body.
	Bytes int
	// BytesPerContainer is the minimum number of bytes in a body for each array or map
	// beyond the first freeContainers.
	BytesPerContainer int
}

// RequestLimits returns the limits for requests of at most that many bytes. The memory of a
// decoded request is at most about 60 times its length.
func RequestLimits(bytes int) Limits { return Limits{Bytes: bytes, BytesPerContainer: 32} }

// ReplyLimits returns the limits for replies. They permit more arrays and maps, because
// replies have long lists of small values, such as the tags of every service.
func ReplyLimits(bytes int) Limits { return Limits{Bytes: bytes, BytesPerContainer: 8} }

const (
	// So many arrays and maps, and so many elements, are permitted in a body of any length.
	freeContainers = 16 << 10
	freeElements   = 16 << 10
	// bytesPerElement is the minimum number of bytes in a body for each further element.
	bytesPerElement = 2
)

// checkDensity returns an error if a value of size bytes has more elements than the limits permit.
func (l Limits) checkDensity(elements, containers, size int) error {
	if elements > freeElements+size/bytesPerElement || containers > freeContainers+size/l.BytesPerContainer {
		return fmt.Errorf("%w: %d elements and %d arrays and maps in %d bytes", ErrTooDense, elements, containers, size)
	}
	return nil
}
