package metric

import (
	"hash/maphash"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/hashicorp/go-metrics"
)

// newBounded returns a sink that makes the text of metrics safe before it passes them on. Clients choose a part of that text,
// such as the names of services, tags and events:
//
//   - Signs that separate metrics, values or tags in one of the formats become underscores.
//   - Each metric has at most maxSeries series in a period. The values of further ones are added up in a series whose
//     text is "other", so clients cannot make the agent hold ever more of them.
func newBounded(sink metrics.MetricSink, period time.Duration) *boundedSink {
	return &boundedSink{sink: sink, limit: seriesLimit{max: maxSeries, period: period, seed: maphash.MakeSeed()}}
}

const (
	maxSeries    = 4096 // more than the services of a large datacenter
	maxText      = 256  // bytes of a label's value, and of a part of a name
	beyondSeries = "other"
)

type boundedSink struct {
	sink  metrics.MetricSink
	limit seriesLimit
}

// The methods of metrics.MetricSink.
func (s *boundedSink) SetGauge(key []string, v float32)    { s.SetGaugeWithLabels(key, v, nil) }
func (s *boundedSink) IncrCounter(key []string, v float32) { s.IncrCounterWithLabels(key, v, nil) }
func (s *boundedSink) AddSample(key []string, v float32)   { s.AddSampleWithLabels(key, v, nil) }
func (s *boundedSink) EmitKey(key []string, v float32) {
	key, _ = s.safe(key, nil)
	s.sink.EmitKey(key, v)
}
func (s *boundedSink) SetGaugeWithLabels(key []string, v float32, labels []metrics.Label) {
	key, labels = s.safe(key, labels)
	s.sink.SetGaugeWithLabels(key, v, labels)
}
func (s *boundedSink) IncrCounterWithLabels(key []string, v float32, labels []metrics.Label) {
	key, labels = s.safe(key, labels)
	s.sink.IncrCounterWithLabels(key, v, labels)
}
func (s *boundedSink) AddSampleWithLabels(key []string, v float32, labels []metrics.Label) {
	key, labels = s.safe(key, labels)
	s.sink.AddSampleWithLabels(key, v, labels)
}

// safe returns the name and the labels with which the sink gets a metric. It changes neither argument: other goroutines
// may read them.
func (s *boundedSink) safe(key []string, labels []metrics.Label) ([]string, []metrics.Label) {
	key, labels = safeKey(key), safeLabels(labels)
	named := namesEvent(key)
	if len(labels) == 0 && !named || s.limit.admits(key, labels, named, time.Now) {
		return key, labels
	}
	if named {
		return append(key[:len(key)-1:len(key)-1], beyondSeries), labels
	}
	other := make([]metrics.Label, len(labels))
	for i, l := range labels {
		other[i] = metrics.Label{Name: l.Name, Value: beyondSeries}
	}
	return key, other
}

// namesEvent reports whether the last part of a name is that of an event or a query of gossip. All other names of metrics
// are those of the program.
func namesEvent(key []string) bool {
	n := len(key)
	return n > 2 && key[n-3] == "serf" && (key[n-2] == "events" || key[n-2] == "queries")
}

func safeKey(key []string) []string {
	for i, part := range key {
		if safe := safeText(part, inName); safe != part {
			key = append(key[:i:i], key[i:]...) // a copy
			key[i] = safe
		}
	}
	return key
}

func safeLabels(labels []metrics.Label) []metrics.Label {
	for i, l := range labels {
		if safe := safeText(l.Value, inLabel); safe != l.Value {
			labels = append(labels[:i:i], labels[i:]...) // a copy
			labels[i].Value = safe
		}
	}
	return labels
}

// inName reports whether a character may be in the name of a metric in all formats.
func inName(c rune) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || strings.ContainsRune("_-./", c)
}

// inLabel reports whether a character may be in the value of a label in all formats. In those of statsd and DogStatsD
// : | @ # , and line breaks begin something else. The sink for Prometheus tells series apart by text with ; between labels.
func inLabel(c rune) bool {
	if c < utf8.RuneSelf {
		return c >= ' ' && c < 0x7f && c != ':' && c != '|' && c != '@' && c != '#' && c != ',' && c != ';'
	}
	return c != utf8.RuneError && unicode.IsGraphic(c)
}

// safeText returns text with an underscore for each character that is not allowed, and at most maxText bytes of it.
func safeText(text string, allowed func(rune) bool) string {
	if len(text) <= maxText && isPlain(text) {
		return text
	}
	if len(text) > maxText {
		text = text[:maxText]
	}
	return strings.Map(func(c rune) rune { // it returns the same text if it changes nothing
		if allowed(c) {
			return c
		}
		return '_'
	}, text)
}

// isPlain reports whether a text has only letters, digits and signs that are allowed everywhere, as nearly all have. Each request
// reports several metrics, so this is quick.
func isPlain(text string) bool {
	for i := range len(text) {
		if !plain[text[i]] {
			return false
		}
	}
	return true
}

var plain = func() (all [256]bool) {
	for c := range rune(utf8.RuneSelf) {
		all[c] = inName(c) && inLabel(c)
	}
	return all
}()

// seriesLimit counts the series of each metric, and forgets them after a period.
type seriesLimit struct {
	max    int
	period time.Duration
	seed   maphash.Seed

	mu    sync.RWMutex
	since time.Time
	known map[uint64]struct{} // by the hash of name and labels
	count map[uint64]int      // by the hash of the name alone
}

// admits reports whether a series is known, or one of the first of its metric in this period. With named, the last part
// of the name tells series apart, as labels do.
func (l *seriesLimit) admits(key []string, labels []metrics.Label, named bool, now func() time.Time) bool {
	metric, series := l.hashes(key, labels, named)
	l.mu.RLock()
	_, known := l.known[series]
	l.mu.RUnlock()
	if known {
		return true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if at := now(); l.known == nil || at.Sub(l.since) >= l.period {
		l.since, l.known, l.count = at, map[uint64]struct{}{}, map[uint64]int{}
	}
	if _, known := l.known[series]; known {
		return true
	}
	if l.count[metric] >= l.max {
		return false
	}
	l.known[series] = struct{}{}
	l.count[metric]++
	return true
}

func (l *seriesLimit) hashes(key []string, labels []metrics.Label, named bool) (metric, series uint64) {
	var h maphash.Hash
	h.SetSeed(l.seed)
	write := func(text string) {
		_, _ = h.WriteString(text) // never fails
		_ = h.WriteByte(0)         // as above; no text has this byte
	}
	last := ""
	if named {
		key, last = key[:len(key)-1], key[len(key)-1]
	}
	for _, part := range key {
		write(part)
	}
	metric = h.Sum64()
	write(last)
	for _, l := range labels {
		write(l.Value)
	}
	return metric, h.Sum64()
}
