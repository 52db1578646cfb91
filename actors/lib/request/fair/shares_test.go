package fair

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
)

func team(n int) Caller { return Caller{Accessor: fmt.Sprint("team-", n)} }

func fill(p *Pool, c Caller) (taken int) {
	for p.Take(c) {
		taken++
	}
	return taken
}

func TestPoolLeavesRoomForOthers(t *testing.T) {
	p := NewPool(1000)
	for i, want := range []int{1000, 200, 40, 8, 2, 0} {
		if got := fill(p, team(i)); got != want {
			t.Errorf("team %d gets %d slots, want %d", i, got, want)
		}
	}
	if !p.Take(Caller{Accessor: team(0).Accessor, Urgent: true}) {
		t.Error("an urgent request is rejected after ordinary ones have filled the pool")
	}
}

func TestPoolOnGeneratedHistories(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		p := NewPool(1 + random.IntN(100))
		var holders []Caller
		for range 2000 {
			c := Caller{Accessor: team(random.IntN(1 + int(seed%20))).Accessor, Urgent: random.IntN(5) == 0}
			switch i := random.IntN(len(holders) + 1); {
			case random.IntN(3) == 0 && i < len(holders):
				p.Release(holders[i])
				holders = append(holders[:i], holders[i+1:]...)
			case p.Take(c):
				holders = append(holders, c)
			case len(holders) < p.Limit():
				t.Fatalf("seed %d: rejected with %d of %d slots in use", seed, len(holders), p.Limit())
			}
			if p.Used() != len(holders) || p.Used() > Capacity(p.Limit()) {
				t.Fatalf("seed %d: %d holders, %d slots in use, limit %d", seed, len(holders), p.Used(), p.Limit())
			}
		}
	}
}

func TestPoolApproachesEqualShares(t *testing.T) {
	p := NewPool(1000)
	held := []int{fill(p, team(0)), fill(p, team(1)), fill(p, team(2))}
	for round := range 3000 {
		i := round % len(held)
		p.Release(team(i))
		held[i] += fill(p, team(i)) - 1
	}
	if max(held[0], held[1], held[2])-min(held[0], held[1], held[2]) > 10 {
		t.Errorf("shares after each slot was returned: %v", held)
	}
}

// TestRateIsDividedFairly divides 100 requests a second. The demands and results are also per second.
func TestRateIsDividedFairly(t *testing.T) {
	for name, tt := range map[string]struct {
		demands, want []int
		firstIsUrgent bool
	}{
		"alone":                {demands: []int{1000}, want: []int{100}},
		"below the limit":      {demands: []int{50, 40}, want: []int{50, 40}},
		"light beside a flood": {demands: []int{1000, 10, 20}, want: []int{70, 10, 20}},
		"unequal floods":       {demands: []int{1000, 200, 10}, want: []int{45, 45, 10}},
		"renewals":             {demands: []int{40, 1000, 1000, 1000}, want: []int{40, 20, 20, 20}, firstIsUrgent: true},
		"a flood of renewals":  {demands: []int{1000, 20, 1000}, want: []int{50, 20, 30}, firstIsUrgent: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			const warmUp, seconds = 10, 10
			rate, allowed := NewRate(100, 100, nil), make([]int, len(tt.demands))
			for ms := range (warmUp + seconds) * 1000 {
				for i, demand := range tt.demands {
					c := Caller{Accessor: team(i).Accessor, Urgent: tt.firstIsUrgent && i == 0}
					if ms%(1000/demand) == 0 && rate.Allow(c) && ms >= warmUp*1000 {
						allowed[i]++
					}
				}
				time.Sleep(time.Millisecond)
			}
			for i, want := range tt.want {
				if got := float64(allowed[i]) / seconds; math.Abs(got-float64(want)) > 1 || want == tt.demands[i] && got != float64(want) {
					t.Errorf("%s: caller %d gets %.1f a second, want %d", name, i, got, want)
				}
			}
		})
	}
}

func TestUrgentFloodLeavesRoomForOthers(t *testing.T) {
	p := NewPool(200)
	for _, c := range []Caller{team(0), {Accessor: "a", Urgent: true}, {Accessor: "b", Urgent: true}} {
		for range Capacity(p.Limit()) {
			p.Take(c)
		}
	}
	if !p.Take(team(1)) {
		t.Error("an ordinary caller gets no slot")
	}
}
