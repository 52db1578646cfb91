package metric

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write the lists of docs/reference/metrics.md again; review the difference")

const (
	manual     = "../../../../docs/reference/metrics.md"
	manualList = "\n## When to act\n" // what is before it is written by hand
)

// TestManual compares the lists in the manual with the declarations.
func TestManual(t *testing.T) {
	old, err := os.ReadFile(manual)
	if err != nil {
		t.Fatal(err)
	}
	intro, _, _ := strings.Cut(string(old), manualList)
	text := intro + lists()
	if text == string(old) {
		return
	}
	if !*rewrite {
		t.Fatalf("%s does not have the metrics that are declared: go test ./actors/lib/util/metric -run Manual -args -rewrite", manual)
	}
	if err := os.WriteFile(manual, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// lists returns the two tables of the manual: the metrics that tell when an operator should act, and the others.
func lists() string {
	all := All()
	slices.SortFunc(all, func(a, b Declaration) int { return cmp.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)) })
	var watched, others strings.Builder
	for i, d := range all {
		same := slices.DeleteFunc(slices.Clone(all), func(other Declaration) bool { return row(other) != row(d) })
		if same[0].Name != all[i].Name {
			continue // it is in the row of the first one
		}
		meaning := d.Meaning
		if len(same) > 1 {
			meaning = row(d).meaning
		}
		var names []string
		for _, d := range same {
			name := "consul_" + d.Prometheus()
			if len(d.Labels) > 0 {
				name += "{" + strings.Join(d.Labels, ",") + "}"
			}
			names = append(names, "`"+name+"`")
		}
		text := &others
		if d.Worry != "" {
			text = &watched
		}
		fmt.Fprintf(text, "| %s | %s | %s |", strings.Join(names, ", "), row(d).kind, meaning)
		if d.Worry != "" {
			fmt.Fprintf(text, " %s |", d.Worry)
		}
		text.WriteString("\n")
	}
	return manualList + "\n| Metric | Type | Meaning | Act if |\n|---|---|---|---|\n" + watched.String() +
		"\n## Other metrics\n\n| Metric | Type | Meaning |\n|---|---|---|\n" + others.String()
}

// shown is what metrics of one row have in common.
type shown struct{ kind, meaning, worry string }

// row returns what the manual says about a metric and those like it. Their meanings differ after a colon.
func row(d Declaration) shown {
	s := shown{kind: string(d.Type), worry: d.Worry}
	if d.Unit != "" {
		s.kind += ", " + d.Unit
	}
	s.meaning, _, _ = strings.Cut(d.Meaning, ": ")
	return s
}

// area returns the first part of a name.
func area(d Declaration) string {
	first, _, _ := strings.Cut(d.Name, ".")
	return first
}

// TestDeclarations: each name is there once, also for Prometheus, and each metric has a meaning.
func TestDeclarations(t *testing.T) {
	seen := map[string]bool{}
	for _, d := range All() {
		if seen[d.Prometheus()] {
			t.Errorf("%s is declared twice", d.Name)
		}
		seen[d.Prometheus()] = true
		if d.Meaning == "" || strings.Contains(d.Meaning+d.Worry, "|") {
			t.Errorf("%s needs a meaning that fits in a table: %q, %q", d.Name, d.Meaning, d.Worry)
		}
	}
}
