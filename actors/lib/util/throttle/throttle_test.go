package throttle

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestLines(t *testing.T) {
	const every = time.Minute
	rest := func(string) string { return "rest" }
	type step struct {
		after time.Duration // since the beginning
		key   string
		want  string // "-": suppressed; else how many were before
	}
	tests := map[string]struct {
		lines Lines[string]
		steps []step
	}{
		"zero_value": {Lines[string]{}, []step{{0, "a", "0"}, {0, "b", "0"}, {1e6 * every, "a", "-"}}},
		"period": {Lines[string]{Every: every}, []step{
			{0, "a", "0"}, {1, "a", "-"}, {every - 1, "a", "-"}, {every, "a", "2"}, {every, "a", "-"}, {10 * every, "a", "1"}, {20 * every, "a", "0"},
		}},
		"keys": {Lines[string]{Every: every}, []step{{0, "a", "0"}, {1, "b", "0"}, {every, "a", "0"}, {every, "b", "-"}}},
		"full": {Lines[string]{Every: every, Max: 2}, []step{
			{0, "a", "0"}, {1, "b", "0"}, {1, "c", "-"}, {1, "a", "-"}, // no room for c
			{every, "c", "0"}, {every, "b", "-"}, {every, "a", "-"}, // a has made room
		}},
		"full_for_ever": {Lines[string]{Max: 1}, []step{{0, "a", "0"}, {1e6 * every, "b", "-"}}},
		"expired_keys_stay_while_there_is_room": {Lines[string]{Every: every, Max: 2}, []step{
			{0, "a", "0"}, {1, "a", "-"}, {every, "b", "0"}, {2 * every, "a", "1"},
		}},
		"overflow": {Lines[string]{Every: every, Max: 1, Overflow: rest}, []step{
			{0, "a", "0"}, {0, "b", "0"}, {0, "c", "-"}, {0, "b", "-"}, // b and c are the rest
			{every, "c", "0"}, {every, "b", "0"}, {every, "d", "-"},
		}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			for i, s := range tt.steps {
				got := "-"
				if n, ok := tt.lines.Allow(s.key, time.Unix(0, 0).Add(s.after)); ok {
					got = fmt.Sprint(n)
				}
				if got != s.want {
					t.Errorf("step %d, %s after %v: %s, want %s", i, s.key, s.after, got, s.want)
				}
			}
		})
	}
}

func TestLinesRememberAndForget(t *testing.T) {
	l := Lines[string]{Every: time.Minute}
	begin := time.Unix(0, 0)
	for i, key := range []string{"a1", "a2", "b1"} {
		l.Allow(key, begin.Add(time.Duration(i)*time.Second))
	}
	recent := slices.Sorted(l.Recent(begin.Add(time.Minute)))
	if want := []string{"a2", "b1"}; !slices.Equal(recent, want) {
		t.Errorf("recent: %v, want %v", recent, want)
	}
	l.Forget(func(key string) bool { return strings.HasPrefix(key, "a") })
	if _, ok := l.Allow("a2", begin.Add(2*time.Second)); !ok || l.Len() != 2 {
		t.Errorf("a forgotten key is logged: %t; %d are remembered, want 2", ok, l.Len())
	}
}

func TestShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := Share(Lines[string]{Every: time.Minute})
		for round, want := range []int{0, 9} {
			var all sync.WaitGroup
			logged := make(chan int, 10)
			for range 10 {
				all.Go(func() {
					if n, ok := s.Allow("a"); ok {
						logged <- n
					}
				})
			}
			all.Wait()
			if len(logged) != 1 {
				t.Fatalf("round %d: %d lines, want 1", round, len(logged))
			}
			if n := <-logged; n != want {
				t.Errorf("round %d: %d were suppressed before, want %d", round, n, want)
			}
			time.Sleep(time.Minute)
		}
	})
}
