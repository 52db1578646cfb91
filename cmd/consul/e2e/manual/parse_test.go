package manual

import (
	"slices"
	"strings"
	"testing"
)

// root is the directory of the repository.
const root = "../../../.."

// markdown writes code fences as three apostrophes and code spans with tildes, which a raw string can hold.
var markdown = strings.NewReplacer("'''", "```", "~", "`")

func TestParsePage(t *testing.T) {
	p, err := parsePage("a.md", markdown.Replace(`Save this as ~web.hcl~:
'''hcl
name = "web"
'''
<!-- other terminal -->
'''console
$ make run
'''
<!-- waits: inside -->
'''console
$ cat <<EOF
$ text
EOF
$ inside
$ sleep 9 &
'''
<!-- not run: needs root -->
'''sh
reboot
'''
`))
	if err != nil {
		t.Fatal(err)
	}
	want := []step{
		{at: "a.md:2", file: "web.hcl", text: "name = \"web\"\n"},
		{at: "a.md:7", command: "make run", background: true},
		{at: "a.md:11", command: "cat <<EOF\n$ text\nEOF"},
		{at: "a.md:14", command: "inside", waits: true},
		{at: "a.md:15", command: "sleep 9", background: true},
	}
	if !slices.Equal(p.steps, want) || p.skipped != 1 {
		t.Errorf("got %+v and %d skipped blocks, want %+v and 1", p.steps, p.skipped, want)
	}
}

func TestNoExampleEscapes(t *testing.T) {
	for text, want := range map[string]string{
		"Run:\n\n    consul members\n":                   "a.md:3: use a fenced code block",
		"'''\nconsul members\n'''":                       "a.md:1: mark the block",
		"'''console\nconsul members\n'''":                "a.md:1: a console block must start",
		"<!-- waits: dig -->\n'''console\n$ ls\n'''":     "a.md:2: no command of this block contains",
		"<!-- not run: root -->\n# Next\n'''sh\nls\n'''": "a.md:3: make this a console block",
	} {
		if _, err := parsePage("a.md", markdown.Replace(text)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

func TestAccepts(t *testing.T) {
	for _, c := range []struct {
		step
		got             string
		succeeded, want bool
	}{
		{step{}, "anything", true, true},
		{step{output: "…\n"}, "an error", false, false},
		{step{output: "a  b\n"}, "a\tb", true, true},
		{step{output: "a\n"}, "a\nb\n", true, false},
		{step{output: "a\n…\nd.\n"}, "a\nb\nc\nd.\n", true, true},
		{step{output: "a\n…\nd.\n"}, "a\nb\nc\nde\n", true, false},
		{step{output: "Error: …\n"}, "Error: denied", false, true},
		{step{output: "ready\n", background: true}, "starting\nready\nworking", true, true},
	} {
		if got := c.accepts(c.got, c.succeeded); got != c.want {
			t.Errorf("%q shown, %q printed: got %v", c.output, c.got, got)
		}
	}
}
