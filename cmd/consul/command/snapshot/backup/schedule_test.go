package backup

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/command/snapshot/snapshottest"
	"github.com/actor-consul/consul/messages/archive"
)

func TestExpired(t *testing.T) {
	const (
		one, two, three = "consul-1479360073448728784-dc1-3f9a61c07be2.snap", "consul-1479360073448728785-dc1-3f9a61c07be2.snap", "consul-1600000000000000000-dc1-3f9a61c07be2.snap"
		abandoned       = ".consul-1479360073448728784-dc1-3f9a61c07be2.snap.123.unverified"
		unfinished      = ".consul-1600000000000000000-dc1-3f9a61c07be2.snap.123.unverified"
	)
	now := time.Unix(1600000000, 0)
	origin := archive.Origin{snapshottest.Cluster}
	foreign := []string{"consul-backup.snap", "consul-12.snap", "consul-1479360073448728784-dc1-3f9a61c07be2.snap.gz", "xconsul-1479360073448728784-dc1-3f9a61c07be2.snap", "consul-9999999999999999999.snap", ".consul-x.snap.1.unverified", "state.db"}
	tests := map[string]struct {
		names  []string
		retain int
		want   []string
	}{
		"nothing":                    {nil, 1, nil},
		"as_many_as_allowed":         {[]string{one, two}, 2, nil},
		"the_oldest":                 {[]string{three, one, two}, 1, []string{one, two}},
		"no_limit":                   {[]string{three, one, two}, 0, nil},
		"foreign_files":              {foreign, 1, nil},
		"foreign_files_do_not_count": {append([]string{two}, foreign...), 1, nil},
		"temporary_files":            {[]string{abandoned, unfinished, one}, 1, []string{abandoned}},
	}
	for name, tt := range tests {
		if got := expired(tt.names, origin, tt.retain, now); !slices.Equal(got, tt.want) {
			t.Errorf("%s: %q, want %q", name, got, tt.want)
		}
	}
	if got := newestID(append(foreign, two, three, one), origin); archiveName(got, origin, nil) != three {
		t.Errorf("the newest is %d", got)
	}
	if got := nextID(now, 0); got != now.UnixNano() {
		t.Errorf("the next ID is %d", got)
	}
	if got := nextID(now, now.UnixNano()+5); got != now.UnixNano()+6 {
		t.Errorf("after the clock was set back, the next ID is %d", got)
	}
}

func TestSnapshotSchedule(t *testing.T) {
	now := time.Unix(1600000000, 0)
	ago := func(d time.Duration) time.Time { return now.Add(-d) }
	tests := map[string]struct {
		schedule snapshotSchedule
		want     time.Duration
	}{
		"no_archive":         {snapshotSchedule{interval: time.Hour}, 0},
		"just_saved":         {snapshotSchedule{interval: time.Hour, saved: now}, time.Hour},
		"restarted":          {snapshotSchedule{interval: time.Hour, saved: ago(20 * time.Minute)}, 40 * time.Minute},
		"overdue":            {snapshotSchedule{interval: time.Hour, saved: ago(3 * time.Hour)}, 0},
		"clock_was_set_back": {snapshotSchedule{interval: time.Hour, saved: now.Add(time.Hour)}, 0},
		"failed":             {snapshotSchedule{interval: time.Hour, saved: ago(time.Hour), failed: ago(10 * time.Second), failures: 1}, 50 * time.Second},
		"short_interval":     {snapshotSchedule{interval: time.Second, failed: now, failures: 1}, time.Second},
	}
	for name, tt := range tests {
		if got := tt.schedule.pause(now); got != tt.want {
			t.Errorf("%s: the pause is %s, want %s", name, got, tt.want)
		}
	}
}

func TestSnapshotFailures(t *testing.T) {
	now := time.Unix(1600000000, 0)
	full := errors.New("no space left")
	s := snapshotSchedule{interval: time.Hour, maxFailures: 2}
	is := func(want checkState) {
		t.Helper()
		if got := s.health(); got != want {
			t.Errorf("health is %q, want %q", got, want)
		}
	}
	is(checkState{api.HealthPassing, "there is no archive yet"})
	s.succeed(now, 1)
	is(checkState{api.HealthPassing, "the latest archive was saved at 2020-09-13T12:26:40Z"})
	for n, resigns := range []bool{false, true, false, true} {
		if got := s.fail(now, full); got != resigns {
			t.Errorf("failure %d: gives up leadership: %v, want %v", n+1, got, resigns)
		}
		if n == 0 {
			is(checkState{api.HealthWarning, "the last attempt failed, the latest archive was saved at 2020-09-13T12:26:40Z: no space left"})
		}
	}
	is(checkState{api.HealthCritical, "4 failures in a row, the latest archive was saved at 2020-09-13T12:26:40Z: no space left"})
	s.succeed(now, 1)
	is(checkState{api.HealthPassing, "the latest archive was saved at 2020-09-13T12:26:40Z"})
	s.maxFailures = 0
	for range 9 {
		if s.fail(now, full) {
			t.Error("gives up leadership in spite of -max-failures=0")
		}
	}
}

// TestSavingCheck checks that the snapshot agent that leads has the check about archives as soon as there is something to say.
func TestSavingCheck(t *testing.T) {
	r := &snapshotRunner{service: &snapshotService{news: make(chan snapshotHealth, 1)}}
	saving := func(leads bool) *checkState {
		r.report(leads)
		return (<-r.service.news).saving
	}
	if got := saving(true); got != nil {
		t.Errorf("before the first attempt: %q", *got)
	}
	r.schedule.fail(time.Now(), errors.New("no space left"))
	if got := saving(true); got == nil || got.status != api.HealthWarning {
		t.Errorf("after a failure: %v", got)
	}
	r.schedule.succeed(time.Unix(1600000000, 0), 1)
	if got := saving(true); got == nil || got.output != "the latest archive was saved at 2020-09-13T12:26:40Z" {
		t.Errorf("after an archive: %v", got)
	}
	if got := saving(false); got != nil {
		t.Errorf("without the lock: %q", *got)
	}
}
