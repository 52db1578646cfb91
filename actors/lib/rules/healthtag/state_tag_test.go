package healthtag

import (
	"strconv"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

func TestEncode(t *testing.T) {
	for _, tc := range []struct {
		counts     [3]int // passing, warning, critical
		exhaustive bool
		omitted    int
		unlisted   string
	}{
		{[3]int{500, 10, 30}, false, 0, wire.HealthPassing},
		{[3]int{30, 9, 500}, false, 0, wire.HealthCritical},
		{[3]int{3, 1, 1}, true, 0, wire.HealthCritical},
		{[3]int{500, 0, 1}, true, 0, wire.HealthPassing},
		{[3]int{50, 5, 50}, true, 15, wire.HealthPassing},
	} {
		health := map[string]string{"": wire.HealthPassing}
		for i, status := range statuses {
			for n := range tc.counts[i] {
				health[status+strconv.Itoa(n)] = status
			}
		}
		tag, omitted := Encode(health, tc.exhaustive, MaxClient), 0
		for id, status := range health {
			if got := Status(tag, id); Worse(got, status) {
				t.Errorf("%v: %q is reported as %s", tc, id, got)
			} else if got != status {
				omitted++
			}
		}
		if len(tag) > MaxClient || omitted != tc.omitted || Status(tag, "other") != tc.unlisted {
			t.Errorf("%v: %q omits %d instances", tc, tag, omitted)
		}
		if want := omitted > 0 || tc.exhaustive && tc.unlisted == wire.HealthPassing; Omits(tag, health, tc.exhaustive) != want {
			t.Errorf("%v: Omits is not %v", tc, want)
		}
	}
}

func TestCollisionSparesTheHealthyInstance(t *testing.T) {
	ids := map[string]string{}
	n := 0
	for ; ids[key(strconv.Itoa(n))] == ""; n++ {
		ids[key(strconv.Itoa(n))] = strconv.Itoa(n)
	}
	healthy := strconv.Itoa(n)
	tag := Encode(map[string]string{healthy: wire.HealthPassing, ids[key(healthy)]: wire.HealthCritical}, true, MaxClient)
	if got := Status(tag, healthy); got != wire.HealthPassing {
		t.Errorf("the healthy instance is %s", got)
	}
}

func TestOtherTagsReportNothing(t *testing.T) {
	for _, tag := range []string{"", Starting, "*", ",,", ",,,*", "a,b,c"} {
		if got := Status(tag, "web"); got != wire.HealthPassing {
			t.Errorf("%q reports %s", tag, got)
		}
	}
}

func TestCheckIDsAreValid(t *testing.T) {
	for _, service := range []string{"", "web", strings.Repeat("x", wire.MaxName)} {
		if id := Check("n", service, wire.HealthCritical, "").CheckID; !IsCheck(id) || wire.CheckName("check ID", id) != nil {
			t.Errorf("invalid ID %q", id)
		}
	}
}

func TestShortenBlamesNoHealthyInstance(t *testing.T) {
	for _, node := range statuses {
		for _, exhaustive := range []bool{false, true} {
			health := map[string]string{"": node}
			for i, id := range "abcdefghi" {
				health[string(id)] = statuses[i%3]
			}
			tag := Encode(health, exhaustive, MaxServer)
			for limit := range len(tag) + 1 {
				short := Shorten(tag, limit)
				if len(short) > limit || limit == len(tag) && short != tag || limit >= 7 && node == wire.HealthCritical && Status(short, "") != node {
					t.Errorf("%q in %d bytes: %q", tag, limit, short)
				}
				for id, status := range health {
					if Worse(Status(short, id), status) {
						t.Errorf("%q reports %q as %s", short, id, Status(short, id))
					}
				}
			}
		}
	}
}
