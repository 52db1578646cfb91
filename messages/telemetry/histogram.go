package telemetry

import (
	"math/bits"
	"time"
)

// The buckets are logarithmic, with four for each doubling of the latency. The first four are linear.
const (
	// Buckets is the number of latency buckets. The last one starts at about two minutes, and has no upper bound.
	Buckets = 80

	bucketUnit = 64 * time.Microsecond
)

// Histogram lists the non-empty latency buckets in ascending order.
type Histogram []Bucket

// Bucket counts the requests whose latency has this BucketIndex.
type Bucket struct {
	Index uint8
	Count uint64
}

// BucketIndex returns the bucket for a latency.
func BucketIndex(latency time.Duration) uint8 {
	units := uint64(max(latency, 0) / bucketUnit)
	if units < 4 {
		return uint8(units)
	}
	shift := bits.Len64(units) - 3
	return uint8(min(4*shift+int(units>>shift), Buckets-1))
}

// BucketStart returns the lowest latency in a bucket. The bucket ends at the start of the next one.
func BucketStart(index uint8) time.Duration {
	if index < 4 {
		return time.Duration(index) * bucketUnit
	}
	return time.Duration(4+index%4) << (index/4 - 1) * bucketUnit
}
