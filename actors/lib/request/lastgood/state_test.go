package lastgood

import (
	"testing"
	"time"
)

// TestPlan stores answers and records failures, and checks the plan after
// each step.
func TestPlan(t *testing.T) {
	now := time.Unix(100_000, 0)
	key := "q"
	var entries entries[string, string]
	stale := Policy{AllowStale: true, MaxStale: time.Hour}
	for _, step := range []struct {
		name   string
		after  time.Duration
		do     func()
		policy Policy
		want   plan
		value  string
	}{
		{"no_answer_yet", 0, func() {}, stale, planFetch, ""},
		{"failed_without_an_answer", 0, func() { entries.markFailed(key, now) }, stale, planFetch, ""},
		{"answered", 0, func() { entries.put(key, "a", 1, now) }, stale, planFetchOrCached, "a"},
		{"stale_is_not_allowed", 0, func() {}, Policy{}, planFetch, ""},
		{"another_question", 0, func() { entries.put("other", "b", 1, now) }, stale, planFetchOrCached, "a"},
		{"failed", time.Minute, func() { entries.markFailed(key, now) }, stale, planCachedAndRefresh, "a"},
		{"refresh_is_running", 0, func() {}, stale, planCached, "a"},
		{"refresh_failed", 0, func() { entries.markFailed(key, now) }, stale, planCachedAndRefresh, "a"},
		{"failed_long_ago", time.Minute, func() { entries.markFailed(key, now.Add(-failureRecheck-1)) }, stale, planFetchOrCached, "a"},
		{"answered_again", 0, func() { entries.markFailed(key, now); entries.put(key, "c", 1, now) }, stale, planFetchOrCached, "c"},
		{"too_old", time.Hour + 1, func() {}, stale, planFetch, ""},
		{"no_max_stale", 10000 * time.Hour, func() {}, Policy{AllowStale: true}, planFetchOrCached, "c"},
		{"cache", 0, func() {}, Policy{UseCache: true}, planCached, "c"},
		{"cache_is_too_old", 0, func() {}, Policy{UseCache: true, MaxAge: time.Minute, AllowStale: true}, planFetchOrCached, "c"},
		{"cache_is_new", 0, func() { entries.put(key, "d", 1, now) }, Policy{UseCache: true, MaxAge: time.Minute}, planCached, "d"},
		{"not_worth_keeping", 0, func() { entries.put(key, "e", 0, now) }, stale, planFetch, ""},
		{"removed", 0, func() { entries.put(key, "f", 1, now); entries.remove(key) }, stale, planFetch, ""},
	} {
		now = now.Add(step.after)
		step.do()
		if got, cached := entries.plan(key, step.policy, now); got != step.want || cached.Value != step.value {
			t.Errorf("%s: plan %d with %q, want %d with %q", step.name, got, cached.Value, step.want, step.value)
		}
	}
}

func TestEntriesAreBounded(t *testing.T) {
	var entries entries[int, string]
	for i := range 2 * maxEntries {
		size := 1
		if i > maxEntries+10 {
			size = i * i % maxSize
		}
		entries.put(i%(maxEntries+100), "", size, time.Unix(0, 0))
		sum := 0
		for _, entry := range entries.byKey {
			sum += entry.size
		}
		if sum != entries.size || sum > maxSize || len(entries.byKey) > maxEntries || len(entries.byKey) == 0 {
			t.Fatalf("%d responses of %d bytes, counted as %d", len(entries.byKey), sum, entries.size)
		}
	}
}
