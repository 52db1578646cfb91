package telemetry

import (
	"testing"
	"time"
)

func TestBucketsAreContiguous(t *testing.T) {
	for index := uint8(1); index < Buckets; index++ {
		start := BucketStart(index)
		if at, before := BucketIndex(start), BucketIndex(start-1); at != index || before != index-1 {
			t.Errorf("bucket %d starts at %v, but that is in bucket %d, after bucket %d", index, start, at, before)
		}
	}
	if low, high := BucketIndex(-time.Second), BucketIndex(24*time.Hour); low != 0 || high != Buckets-1 {
		t.Errorf("latencies out of range are in buckets %d and %d", low, high)
	}
}
