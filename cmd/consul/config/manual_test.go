package config

import (
	"flag"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write the tables of docs/reference/configuration.md again; review the difference")

const manual = "../../../docs/reference/configuration.md"

// TestManual compares the tables of keys in the manual with the code, and loads its examples. The text
// between a heading and its table is written by hand.
func TestManual(t *testing.T) {
	old, err := os.ReadFile(manual)
	if err != nil {
		t.Fatal(err)
	}
	text := string(old)
	for _, example := range regexp.MustCompile("(?s)```hcl\n(.*?)```").FindAllStringSubmatch(text, -1) {
		for _, w := range warningsOf(t, "-data-dir", "data", "-hcl", example[1]) {
			if strings.Contains(w, " no effect") {
				t.Errorf("the example\n%s\nwarns: %s", example[1], w)
			}
		}
	}
	chapters, lists := groupKeys(t)
	lists["Snapshot agent"] = snapshotAgentList()
	lists["Service definitions"] = definitionList(t, reflect.TypeFor[Service]())
	lists["Check definitions"] = definitionList(t, reflect.TypeFor[Check]())
	for _, title := range slices.Concat(chapters, []string{"Service definitions", "Check definitions", "Snapshot agent", "Accepted without effect"}) {
		head := "\n## " + title + "\n"
		before, rest, ok := strings.Cut(text, head)
		if !ok {
			t.Errorf("%s has no heading %q", manual, title)
			continue
		}
		chapter, after, more := strings.Cut(rest, "\n## ")
		intro, _, _ := strings.Cut(chapter, "\n| ")
		text = before + strings.TrimRight(head+intro, "\n") + "\n\n" + lists[title]
		if more {
			text += "\n## " + after
		}
	}
	if text == string(old) {
		return
	}
	if !*rewrite {
		t.Fatalf("the tables of %s are not those of the code: go test ./cmd/consul/config -run Manual -args -rewrite", manual)
	}
	if err := os.WriteFile(manual, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// definitionList returns the table of the keys of a definition, with the comments of its fields in definitions.go.
func definitionList(t *testing.T, definition reflect.Type) string {
	source, err := os.ReadFile("definitions.go")
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(source), "\ntype "+definition.Name()+" struct {\n")
	text, _, _ = strings.Cut(text, "\n}\n")
	list := "| Key | Type | Meaning |\n|---|---|---|\n"
	for _, f := range fieldsOf(definition) {
		key, among := f.path, text
		if block, inner, ok := strings.Cut(f.path, "."); ok { // a field of Weights or Locality
			_, among, _ = strings.Cut(string(source), "\ntype "+strings.ToUpper(block[:1])+block[1:]+" struct {\n")
			key = inner
		}
		comment := regexp.MustCompile(`config:"` + key + `(?:,secret)?"` + "` *// (.*)").FindStringSubmatch(among)
		if comment == nil {
			t.Fatalf("the field of %s in %s has no comment for the manual", f.path, definition)
		}
		list += fmt.Sprintf("| `%s` | %s | %s |\n", f.path, kindOf(f), comment[1])
	}
	return list
}

// snapshotAgentList returns the table of the keys of the snapshot agent.
func snapshotAgentList() string {
	list := "| Key | Type | Default | Meaning |\n|---|---|---|---|\n"
	for _, k := range snapshotAgentTable {
		if !k.Is(Supported) {
			continue
		}
		def := ""
		if k.Default != "" {
			def = "`" + k.Default + "`"
		}
		list += fmt.Sprintf("| `%s` | %s | %s | %s |\n", k.Path, k.Kind, def, k.Doc)
	}
	return list
}

// groupKeys returns the chapters of the manual, which are the comments between the rows of table.go, and the table of
// keys of each.
func groupKeys(t *testing.T) (chapters []string, lists map[string]string) {
	source, err := os.ReadFile("table.go")
	if err != nil {
		t.Fatal(err)
	}
	const without = "Accepted without effect"
	lists = map[string]string{}
	var reasons []string
	keys := map[string][]string{} // by reason
	var chapter string
	for line := range strings.Lines(string(source)) {
		if title, ok := strings.CutPrefix(strings.TrimSpace(line), "// "); ok && strings.HasPrefix(line, "\t//") {
			chapter = strings.TrimSuffix(title, ".")
			continue
		}
		path, _, ok := strings.Cut(strings.TrimPrefix(line, "\t{\""), `"`)
		k := byPath[path]
		if !ok || k == nil {
			continue
		}
		doc := strings.ReplaceAll(k.Doc, "|", `\|`)
		if !k.Is(Supported) {
			why := k.Doc
			if k.Is(Enterprise) {
				why = "only available in Consul Enterprise"
			} else if r := reasonFor(k.Path); r != nil {
				why = r.why
			}
			if keys[why] == nil {
				reasons = append(reasons, why)
			}
			keys[why] = append(keys[why], "`"+k.Path+"`")
			continue
		}
		if lists[chapter] == "" {
			chapters = append(chapters, chapter)
			lists[chapter] = "| Key | Type | Default | Reload | Meaning |\n|---|---|---|---|---|\n"
		}
		def, reload := "", ""
		if k.Default != "" {
			def = "`" + k.Default + "`"
		}
		if k.Is(Reloadable) {
			reload = "yes"
		}
		rest := fmt.Sprintf("` | %s | %s | %s | %s |\n", k.Kind, def, reload, doc)
		if before, after, same := strings.Cut(lists[chapter], rest); same { // keys that mean the same share a row
			lists[chapter] = before + "`, `" + k.Path + rest + after
			continue
		}
		lists[chapter] += "| `" + k.Path + rest
	}
	lists[without] = "| Keys | Why they have no effect |\n|---|---|\n"
	for _, why := range reasons {
		lists[without] += fmt.Sprintf("| %s | %s |\n", strings.Join(keys[why], ", "), why)
	}
	return chapters, lists
}
