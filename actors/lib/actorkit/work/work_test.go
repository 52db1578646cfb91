package work

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestOrder(t *testing.T) {
	tests := map[string]struct {
		add  func(*Group, string, func())
		want []time.Duration
	}{
		"Go":     {(*Group).Go, []time.Duration{1, 2, 3}},
		"Queue":  {(*Group).Queue, []time.Duration{3, 2, 1}},
		"Latest": {(*Group).Latest, []time.Duration{3, 1}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g, ended := newGroup(), make(chan time.Duration, 3)
				for _, takes := range []time.Duration{3, 2, 1} {
					tt.add(g, "saving", func() {
						time.Sleep(takes)
						ended <- takes
					})
					synctest.Wait()
				}
				<-g.Close()
				var got []time.Duration
				for len(ended) > 0 {
					got = append(got, <-ended)
				}
				if !slices.Equal(got, tt.want) {
					t.Errorf("the tasks ended in the order %v, want %v", got, tt.want)
				}
				tt.add(g, "late", func() { t.Error("a task ran after the group had ended") })
			})
		})
	}
}

func TestHungTaskDelaysOnlyItsQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup()
		g.Queue("hung", func() { <-t.Context().Done() })
		g.Queue("other", func() {})
		synctest.Wait()
		if got := g.Unfinished(); !slices.Equal(got, []string{"hung"}) {
			t.Errorf("unfinished: %q", got)
		}
	})
}
