package dns

import (
	"testing"
	"time"
)

func TestRecursorOutage(t *testing.T) {
	health, both, began := recursorHealth{}, []string{"a", "b"}, time.Now()
	later := began.Add(recursorOutage)
	health.markSilent("a", began, began)
	if health.allDown(both, later) {
		t.Error("a recursor that was never asked is down")
	}
	health.markSilent("b", began, began)
	if health.allDown(both, later.Add(-time.Second)) {
		t.Error("one slow name is an outage")
	}
	health.markSilent("b", later, later)
	if !health.allDown(both, later) {
		t.Error("a lasting silence is no outage")
	}
	health.markAnswered("b", later)
	health.markSilent("b", later, later)
	if health.allDown(both, later) {
		t.Error("an answer between two slow names does not count")
	}
}
