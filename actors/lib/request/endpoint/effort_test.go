package endpoint

import (
	"errors"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

// TestFilterEndsWithRequest has the request end while its filter works.
func TestFilterEndsWithRequest(t *testing.T) {
	for name, c := range map[string]struct{ length, checks int }{"many checks": {10, 1_000_000}, "a long text": {100 << 20, 1}} {
		t.Run(name, func(t *testing.T) {
			gone, asked := errors.New("the client has gone"), 0
			env := &Env{Ended: func() error {
				if asked++; asked > 5 {
					return gone
				}
				return nil
			}}
			f, err := compile[*wire.HealthCheck](env, `Output matches ".{0,1000}.{0,1000}.{0,1000}x$"`)
			if err != nil {
				t.Fatal(err)
			}
			check := &wire.HealthCheck{Output: strings.Repeat("y", c.length)}
			for range c.checks { // takes minutes if it does not end
				f.Match(check)
			}
			if err := env.resolved(nil); !errors.Is(err, gone) || !errors.Is(f.Err(), gone) {
				t.Errorf("err = %v", err)
			}
		})
	}
}

func TestFilterOfLongText(t *testing.T) {
	text := strings.Repeat("a", 2*shortText)
	for output, want := range map[string]bool{text: true, text + "é": false, "é" + text: false} {
		if got, err := matches(`Output matches "^a+$"`, &wire.HealthCheck{Output: output}); err != nil || got != want {
			t.Errorf("%d bytes: %t, %v", len(output), got, err)
		}
	}
}
