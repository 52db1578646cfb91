package telemetry

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/trafficrpc"
)

// maxCount is the value at which every count saturates. It is 70 TB, and small enough that a client can add up all pairs of a summary
// in 64 bits.
const maxCount = 1 << 46

// The positions in tally.counts.
const (
	requests = iota
	failedRequests
	connections
	failedConnections
	bytesSent
	bytesReceived
	denied
	countKinds
)

// tally is the unpacked form of some figures, which is used only while adding them up.
//
// The packed form is a byte with one bit for each non-zero count, followed by those counts and then the histogram's counts, all as
// uvarints. A run of empty buckets is written as a zero followed by the next bucket's index.
type tally struct {
	counts  [countKinds]uint64
	latency [telemetry.Buckets]uint64
}

// sum adds two counts, of which the first is at most maxCount.
func sum(total, more uint64) uint64 { return min(total+min(more, maxCount), maxCount) }

// less subtracts, and stops at zero.
func less(total, part uint64) uint64 { return total - min(total, part) }

func (t *tally) attempts() uint64 { return t.counts[requests] + t.counts[connections] }
func (t *tally) failures() uint64 { return t.counts[failedRequests] + t.counts[failedConnections] }
func (t *tally) bytes() uint64    { return t.counts[bytesSent] + t.counts[bytesReceived] }
func (t *tally) empty() bool      { return t.counts == [countKinds]uint64{} }

// worked reports whether a caller's sample has a success, or a callee's has allowed traffic. A sample without attempts stands for an open
// connection, which is both.
func (t *tally) worked(side telemetry.Side) bool {
	if side == telemetry.Outbound {
		return t.failures() < max(t.attempts(), 1)
	}
	return t.counts[denied] < max(t.attempts(), 1)
}

// faulty reports whether a sample can make its pair's figures faulty. A sum is faulty only if one of its parts is.
func (t *tally) faulty() bool {
	return trafficrpc.Faulty(telemetry.Counts{Requests: max(t.attempts(), t.failures()), Errors: t.failures(), Denied: t.counts[denied]})
}

// timed returns the number of latencies in the histogram.
func (t *tally) timed() (total uint64) {
	for _, n := range &t.latency {
		total += n
	}
	return total
}

func (t *tally) add(other *tally) {
	for i, n := range &other.counts {
		t.counts[i] = sum(t.counts[i], n)
	}
	for i, n := range &other.latency {
		t.latency[i] = sum(t.latency[i], n)
	}
}

// addSample adds a proxy's sample. Buckets beyond the last one count as the last one.
func (t *tally) addSample(s *telemetry.Sample) {
	for i, n := range [countKinds]uint64{s.Requests, s.Errors, s.Connections, s.FailedConnections, s.BytesSent, s.BytesReceived, s.Denied} {
		t.counts[i] = sum(t.counts[i], n)
	}
	for _, b := range s.Latency {
		i := min(b.Index, telemetry.Buckets-1)
		t.latency[i] = sum(t.latency[i], b.Count)
	}
}

// addPacked adds packed figures. If they are malformed, it returns false and has added only a part.
func (t *tally) addPacked(packed []byte) bool {
	if len(packed) == 0 {
		return false
	}
	present, rest := packed[0], packed[1:]
	for i := range t.counts {
		if present&(1<<i) == 0 {
			continue
		}
		n, size := binary.Uvarint(rest)
		if size <= 0 {
			return false
		}
		t.counts[i], rest = sum(t.counts[i], n), rest[size:]
	}
	for bucket := 0; len(rest) > 0; {
		n, size := binary.Uvarint(rest)
		switch {
		case n == 0 && size == 1 && len(rest) > 1 && int(rest[1]) > bucket:
			bucket, rest = int(rest[1]), rest[2:]
		case n == 0 || bucket >= telemetry.Buckets:
			return false
		default:
			t.latency[bucket] = sum(t.latency[bucket], n)
			bucket, rest = bucket+1, rest[size:]
		}
	}
	return true
}

// maxPacked is the size of the largest packed figures: a uvarint of maxCount has seven bytes.
const maxPacked = 1 + 7*(countKinds+telemetry.Buckets)

func (t *tally) appendPacked(to []byte) []byte {
	present := len(to)
	to = append(to, 0)
	for i, n := range &t.counts {
		if n > 0 {
			to[present] |= 1 << i
			to = binary.AppendUvarint(to, n)
		}
	}
	next := 0
	for bucket, n := range &t.latency {
		if n == 0 {
			continue
		}
		if bucket != next {
			to = append(to, 0, byte(bucket))
		}
		to, next = binary.AppendUvarint(to, n), bucket+1
	}
	return to
}

// figures returns the API's form. Errors and denials never exceed the traffic, and a denied request is not also an error.
func (t *tally) figures() telemetry.Figures {
	c := &t.counts
	f := telemetry.Figures{Counts: telemetry.Counts{
		Requests: c[requests], Connections: c[connections], BytesSent: c[bytesSent], BytesReceived: c[bytesReceived],
		Denied: min(c[denied], t.attempts()),
	}}
	allowed := t.attempts() - f.Denied
	f.Errors = min(c[failedRequests], f.Requests, allowed)
	f.FailedConnections = min(c[failedConnections], f.Connections, allowed-f.Errors)
	if total := float64(t.timed()); total > 0 {
		f.P50, f.P95, f.P99 = t.latencyAt(0.5*total), t.latencyAt(0.95*total), t.latencyAt(0.99*total)
	}
	return f
}

// latencyAt returns the latency at a rank in milliseconds, assuming that latencies are spread evenly within a bucket.
func (t *tally) latencyAt(rank float64) float64 {
	bucket := uint8(0)
	for ; bucket < telemetry.Buckets-1 && rank > float64(t.latency[bucket]); bucket++ {
		rank -= float64(t.latency[bucket])
	}
	latency := float64(telemetry.BucketStart(bucket))
	if bucket < telemetry.Buckets-1 { // the last bucket has no upper bound
		latency += (float64(telemetry.BucketStart(bucket+1)) - latency) * rank / float64(t.latency[bucket])
	}
	return math.Round(latency/float64(time.Microsecond)) / 1000
}
