package certs

import (
	"fmt"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

// TestListedLeaves: a certificate is listed while a client waits for the next one, and for a while after its renewal has failed.
func TestListedLeaves(t *testing.T) {
	now, l := time.Unix(2e9, 0), leaves{}
	for i, name := range []string{"late", "unused", "used"} {
		l.add(leafKey{service: name}, &wire.IssuedCert{ValidAfter: now, ValidBefore: now.Add(time.Duration(3-i) * time.Hour)}, activeRoot{}, now, 0)
	}
	l.keep(leafKey{service: "late"}, 0, now)
	for after, want := range map[time.Duration]string{0: "used:false late:true ", 3*time.Hour + expiredShown: "used:false "} {
		got := ""
		for _, s := range l.list(func(key leafKey) bool { return key.service == "used" }, now.Add(after)) {
			got += fmt.Sprintf("%s:%t ", s.Service, s.Overdue)
		}
		if got != want {
			t.Errorf("after %s: %q, want %q", after, got, want)
		}
	}
}
