package story

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const example = `cluster: servers 5, replicas 1, clients 2, zones, secure, fixed-ids, neighbour, previous s2 c1
kill s1
pause s3 & wipe s2 s4, then
start s1 s2, wait 5s
block-gossip s2 s3 from s1 c1 & block-rpc s1 to s2, wait 3s, then
heal
join c1 to s2
`

func parse(t *testing.T, text string) Story {
	t.Helper()
	s, err := Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestTextRoundTrip(t *testing.T) {
	if got := parse(t, "# a comment\n\n"+example).String(); got != example {
		t.Errorf("got:\n%swant:\n%s", got, example)
	}
}

func TestInvalidText(t *testing.T) {
	const shape = "cluster: servers 1\n"
	for text, want := range map[string]string{
		"# nothing":                         "empty",
		"kill s1":                           "must start with",
		"cluster: clients 1":                "needs a server",
		"cluster: servers many":             "invalid syntax",
		"cluster: servers 1, fast":          `unknown option "fast"`,
		"cluster: servers 3, recipe x":      `unknown option "recipe x"`,
		"cluster: servers 3, recipe single": "does not fit",
		shape + "explode s1":                `line 2: unknown event "explode"`,
		shape + "kill x1":                   `invalid node name "x1"`,
		shape + "kill":                      "node groups",
		shape + "heal s1":                   "node groups",
		shape + "partition s1":              "node groups",
		shape + "kill s1, wait long":        "invalid duration",
	} {
		_, err := Parse(text)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}

func TestSavedStoriesParse(t *testing.T) {
	files, err := filepath.Glob("../testdata/*.story")
	if err != nil || len(files) == 0 {
		t.Fatalf("no stories: %v", err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		parse(t, string(text))
	}
}

func TestBlockDirections(t *testing.T) {
	events := parse(t, example).Steps[3].Events
	both, oneWay := events[0], events[1]
	if !both.Covers("s2", "c1") || !both.Covers("c1", "s2") || both.Covers("s2", "s3") || !oneWay.Covers("s1", "s2") || oneWay.Covers("s2", "s1") {
		t.Errorf("wrong directions in %v", events)
	}
}

func TestShrink(t *testing.T) {
	fails := func(s Story) bool {
		text := Step{Events: s.Events()}.String()
		return s.Shape.Secure && strings.Contains(text, "kill s1") && strings.Contains(text, "wipe s2")
	}
	original := parse(t, example)
	got := Shrink(original, func(candidates []Story) int { return slices.IndexFunc(candidates, fails) })
	const want = "cluster: servers 3, secure\nkill s1\nwipe s2\n"
	if got.String() != want || original.String() != example {
		t.Errorf("got:\n%swant:\n%sthe original is now:\n%s", got, want, original)
	}
}
