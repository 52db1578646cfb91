package envoystats

import (
	"math"
	"time"

	"github.com/actor-consul/consul/messages/telemetry"
)

// Field numbers of Prometheus' Summary and Quantile.
const (
	summaryCount, summaryQuantiles = 1, 3
	quantileRank, quantileValue    = 1, 2
)

// histogramOf rebuilds a histogram from the quantiles of one flush interval: 0, 25, 50, 75, 90, 95, 99, 99.5, 99.9 and 100%.
// These are more precise than Envoy's histogram buckets, which also belong to the user's Prometheus output. The requests between
// two quantiles are spread evenly over the buckets between them.
func histogramOf(summary message) (h telemetry.Histogram) {
	total := summary.get(summaryCount).uint()
	var counts [telemetry.Buckets]uint64
	var placed uint64
	var low uint8
	for q := range summary.all(summaryQuantiles) {
		high := max(low, bucketOf(q.get(quantileValue).float()))
		upTo := min(total, uint64(math.Ceil(min(q.get(quantileRank).float(), 1)*float64(total))))
		for index := low; index <= high && placed < upTo; index++ {
			share := (upTo - placed) / uint64(high-index+1) // the last bucket gets the remainder
			counts[index] += share
			placed += share
		}
		low = high
	}
	for index, count := range counts {
		if count > 0 {
			h = append(h, telemetry.Bucket{Index: uint8(index), Count: count})
		}
	}
	return h
}

// bucketOf returns the bucket for a latency that Envoy has rounded down to whole milliseconds.
func bucketOf(ms float64) uint8 {
	return telemetry.BucketIndex(time.Duration((ms + 0.5) * float64(time.Millisecond)))
}
