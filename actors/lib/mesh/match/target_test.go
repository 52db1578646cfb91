package match

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

func TestTargetsStayRaw(t *testing.T) {
	parts, random := []string{"/", "a", "%", "%2F", "%25", "%z", "2", "|", "?", ";", "+", "é", "."}, rand.New(rand.NewPCG(1, 1))
	for range 5000 {
		target := "/"
		for range random.IntN(7) {
			target += parts[random.IntN(len(parts))]
		}
		for _, origin := range []string{"", "http://host"} {
			if u, err := ParseTarget(origin + target); err != nil || RawTarget(u) != target {
				t.Fatalf("%q is parsed as %#v, %v", origin+target, u, err)
			}
		}
	}
	for _, invalid := range []string{"", "a%", "http://h%zz/", "/%\x01"} {
		if u, err := ParseTarget(invalid); err == nil {
			t.Errorf("%q is accepted as %#v", invalid, u)
		}
	}
}

func TestParseQuery(t *testing.T) {
	if got, want := fmt.Sprint(ParseQuery("ids=1;2&q=a%20b+c&%61&q=%")), "map[%61:[] ids:[1;2] q:[a%20b+c %]]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
