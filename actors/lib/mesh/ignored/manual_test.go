package ignored

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "regenerate the tables of docs/reference/ignored-fields.md")

const manual, marker = "../../../../docs/reference/ignored-fields.md", "<!-- generated from actors/lib/mesh/ignored/table.go -->\n"

func TestManual(t *testing.T) {
	have, err := os.ReadFile(manual)
	if err != nil {
		t.Fatal(err)
	}
	introduction, _, _ := strings.Cut(string(have), marker)
	want := introduction + marker + tables()
	if *rewrite {
		if err := os.WriteFile(manual, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(have) != want {
		t.Errorf("%s differs from the table: run go test ./actors/lib/mesh/ignored -args -rewrite", manual)
	}
}

func tables() string {
	var text strings.Builder
	for _, section := range []struct {
		scope   Scope
		heading string
	}{
		{Everywhere, "No effect\n\nThe namespace or partition `default` causes no warning."},
		{BuiltIn, "No effect in the built-in proxy\n\nEnvoy honours these fields. A name that begins with `envoy` causes no warning."},
		{Envoy, "No effect in Envoy\n\nThe built-in proxy honours these fields."},
		{Informational, "Informational\n\nThese fields are not settings, and cause no warning."},
	} {
		rows := ""
		for _, r := range Table {
			if r.Scope == section.scope {
				rows += fmt.Sprintf("| %s | %s | %s |\n", code(strings.Fields(r.Paths)), subjects(r.In), r.Reason)
			}
		}
		if rows != "" {
			fmt.Fprintf(&text, "\n## %s\n\n| Fields | In | Reason |\n|---|---|---|\n%s", section.heading, rows)
		}
	}
	text.WriteString("\n## Unknown values\n\nThese fields accept any value, as in Consul. An unknown one causes a warning that lists the valid values.\n\n")
	text.WriteString("| Fields | In | With an unknown value |\n|---|---|---|\n")
	for _, e := range Enumerations {
		fmt.Fprintf(&text, "| %s | %s | %s |\n", code(strings.Fields(e.Paths)), subjects(e.In), e.Fallback)
	}
	text.WriteString("\n## Invalid values\n\nThese values are accepted with a warning.\n\n| Fields | In | The field… |\n|---|---|---|\n")
	for _, c := range constraints {
		fmt.Fprintf(&text, "| %s | %s | %s |\n", code(strings.Fields(c.paths)), subjects(c.in), c.text)
	}
	return text.String()
}

func code(names []string) string {
	return strings.ReplaceAll("`"+strings.Join(names, "`, `")+"`", "**.", "…")
}

func subjects(in string) string {
	if in == "" {
		return "all"
	}
	in = strings.NewReplacer(entries, "config_entries", proxies, "proxy_settings").Replace(in)
	return strings.ReplaceAll(strings.Join(strings.Fields(in), ", "), "_", " ")
}
