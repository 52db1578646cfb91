package actortest

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// limitsPage has the table of all limits on input.
const limitsPage = "docs/reference/limits.md"

// A limit is a row of the table in limitsPage.
type limit struct {
	what    string
	size    int    // in bytes, or a number
	refusal string // part of the error
}

// TryLimits tries each limit that the table in docs/reference/limits.md has for an entrance: input at
// the limit is accepted, one more and ten times as much are refused with the words of the table. Nor
// may the refused input take more memory than its size explains. A try sends input of size n, and
// returns the error that the sender gets.
func TryLimits(t *testing.T, entrance string, tries map[string]func(n int) error) {
	t.Helper()
	tried := 0
	for _, l := range limitsOf(t, entrance) {
		try := tries[l.what]
		if try == nil {
			t.Errorf("%s has the limit %q, and no test tries it", limitsPage, l.what)
			continue
		}
		tried++
		t.Run(strings.ReplaceAll(l.what, " ", "_"), func(t *testing.T) { l.try(t, try) })
	}
	if tried < len(tries) {
		t.Errorf("the test tries %d limits, and %s has %d of them", len(tries), limitsPage, tried)
	}
}

func (l limit) try(t *testing.T, try func(n int) error) {
	t.Helper()
	atLimit := Allocated(func() {
		if err := try(l.size); err != nil {
			t.Errorf("refused at the limit of %d: %.300s", l.size, err)
		}
	})
	for _, size := range []int{l.size + 1, 10 * l.size} {
		var err error
		bytes := Allocated(func() { err = try(size) })
		if err == nil || !strings.Contains(err.Error(), l.refusal) {
			t.Errorf("%d, with a limit of %d: error %.300v, want one with %q", size, l.size, err, l.refusal)
		}
		const slack = 4 << 20 // other goroutines of the test
		if bytes > 20*atLimit+slack {
			t.Errorf("%d, with a limit of %d, takes %d bytes, and the limit %d", size, l.size, bytes, atLimit)
		}
	}
}

// refusalColumn is the heading of the last column of the table with the limits to try.
const refusalColumn = "The refusal says"

// limitsOf reads the rows of an entrance: entrance, what is limited, limit, key, refusal.
func limitsOf(t *testing.T, entrance string) (all []limit) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root(t), filepath.FromSlash(limitsPage)))
	if err != nil {
		t.Fatal(err)
	}
	inTable := false
	for line := range strings.Lines(string(text)) {
		inTable = strings.HasPrefix(line, "|") && (inTable || strings.Contains(line, refusalColumn))
		if !inTable {
			continue
		}
		columns := strings.Split(strings.Trim(strings.TrimSpace(line), "|"), " | ")
		if len(columns) != 5 || strings.TrimSpace(columns[0]) != entrance {
			continue
		}
		number, unit, _ := strings.Cut(columns[2], " ")
		size, err := strconv.Atoi(number)
		if err != nil {
			t.Fatalf("%s: the limit %q of %q is no number", limitsPage, columns[2], columns[1])
		}
		switch unit {
		case "KiB":
			size <<= 10
		case "MiB":
			size <<= 20
		}
		all = append(all, limit{columns[1], size, strings.Trim(columns[4], " `")})
	}
	if len(all) == 0 {
		t.Fatalf("%s has no limits for %q", limitsPage, entrance)
	}
	return all
}

// root returns the folder of the module.
func root(t *testing.T) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for ; ; dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		if dir == filepath.Dir(dir) {
			t.Fatal("found no go.mod")
		}
	}
}
