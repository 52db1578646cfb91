package conventions

import (
	"go/ast"
	"go/token"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// quoted is the first cell of a table's row, and code in it.
var quotedCell, quotedCode = regexp.MustCompile(`(?m)^\| (.*?) \| `), regexp.MustCompile("`([^`]+)`")

// TestQuotedLines checks that the program, or a library of it, still says what docs/guides/troubleshooting.md quotes.
func TestQuotedLines(t *testing.T) {
	page := read(t, "docs/guides/troubleshooting.md")
	_, page, _ = strings.Cut(page, "\n## ") // the first table has commands
	said := texts(t)
	quotes := 0
	for _, cell := range quotedCell.FindAllStringSubmatch(page, -1) {
		for _, code := range quotedCode.FindAllStringSubmatch(cell[1], -1) {
			quotes++
			for _, part := range strings.Split(code[1], "…") {
				if !strings.Contains(said, strings.TrimSpace(part)) {
					t.Errorf("nothing says %q any more: change the row of %q", part, code[1])
				}
			}
		}
	}
	if quotes < 50 {
		t.Errorf("the page quotes %d lines; does this test still understand its tables?", quotes)
	}
}

// texts returns the strings in the source of the program and of the libraries that write log lines.
func texts(t *testing.T) string {
	t.Helper()
	var all strings.Builder
	eachFile(t, func(path string, f *ast.File) {
		if strings.HasSuffix(path, "_test.go") {
			return
		}
		ast.Inspect(f, func(n ast.Node) bool {
			if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING {
				text, err := strconv.Unquote(lit.Value)
				if err != nil {
					t.Errorf("%s: %v", path, err)
				}
				all.WriteString(text + "\n")
			}
			return true
		})
	})
	dirs, err := exec.Command("go", "list", "-f", "{{.Dir}}", "github.com/hashicorp/memberlist", "github.com/hashicorp/raft", "github.com/miekg/dns", "net/http", "crypto/x509", "syscall").Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range strings.Fields(string(dirs)) {
		for _, file := range glob(filepath.Join(dir, "*.go")) {
			all.WriteString(read(t, file))
		}
	}
	return all.String()
}

// checkIndexed checks that the index links to a page. DESIGN.md is the index of the design pages.
func checkIndexed(t *testing.T, page string) {
	t.Helper()
	index := "docs/README.md"
	if page == index {
		return
	}
	if strings.HasPrefix(page, "docs/design/") {
		index = "DESIGN.md"
	}
	links := link.FindAllStringSubmatch(read(t, index), -1)
	if !slices.ContainsFunc(links, func(l []string) bool { return filepath.Join(filepath.Dir(index), l[1]) == filepath.Clean(page) }) {
		t.Errorf("%s does not link to %s: add the page to that index", index, page)
	}
}

// TestMainPathIsShort limits what an operator must read before production.
func TestMainPathIsShort(t *testing.T) {
	const limit = 70_000
	size := len(read(t, "README.md")) + len(read(t, "CHANGELOG.md")) + len(read(t, "docs/getting-started.md"))
	for _, guide := range []string{"install", "hardening", "status", "operations", "backup", "upgrade"} {
		size += len(read(t, "docs/guides/"+guide+".md"))
	}
	if size > limit {
		t.Errorf("the first pages of docs/README.md have %d bytes, and the limit is %d: move rare cases to the reference", size, limit)
	}
}

// TestManualHasNoHistory checks that only the pages on upgrades name an old release. The releases come from the changelog's table.
func TestManualHasNoHistory(t *testing.T) {
	var old []string
	for _, row := range regexp.MustCompile("(?m)^\\| ([0-9.]+) \\| `").FindAllStringSubmatch(read(t, "CHANGELOG.md"), -1) {
		old = append(old, regexp.QuoteMeta(row[1]))
	}
	if len(old) == 0 {
		t.Fatal("the changelog has no table of releases")
	}
	// A "v" or further numbers make it another project's version, or an address.
	release := regexp.MustCompile(`(?:^|[^\w.])(` + strings.Join(old, "|") + `)(?:$|[^\d.]|\.(?:$|\D))`)
	exempt := []string{"docs/reference/advisories.md", "docs/reference/older-data.md"}
	for _, page := range slices.Concat(glob("README.md"), glob("docs/*.md"), glob("docs/guides/*.md"), glob("docs/guides/*/*.md"), glob("docs/reference/*.md")) {
		if slices.Contains(exempt, filepath.ToSlash(page)) {
			continue
		}
		for i, line := range strings.Split(read(t, page), "\n") {
			if match := release.FindStringSubmatch(line); match != nil {
				t.Errorf("%s:%d names release %s: describe today's product; steps about stored data belong in %s", page, i+1, match[1], exempt[1])
			}
		}
	}
}

// TestTables checks that the tables of the pages are whole: after a blank line a row would be shown as text, and a row with
// too many cells would lose one.
func TestTables(t *testing.T) {
	for _, page := range slices.Concat(glob("*.md"), glob("docs/*.md"), glob("docs/*/*.md"), glob("docs/*/*/*.md")) {
		row, columns := 0, 0
		for i, line := range strings.Split(read(t, page)+"\n", "\n") {
			isRow := strings.HasPrefix(line, "|")
			if row == 1 && (!isRow || strings.Trim(line, "|-: ") != "") {
				t.Errorf("%s:%d: the row begins no table; is there a blank line before it?", page, i)
			}
			if !isRow {
				row = 0
				continue
			}
			cells := strings.Count(strings.ReplaceAll(line, `\|`, ""), "|") - 1
			if row++; row == 1 {
				columns = cells
			} else if cells != columns {
				t.Errorf("%s:%d: the row has %d cells, and its table %d columns", page, i+1, cells, columns)
			}
		}
	}
}

// TestLibraryInternals requires a review of the listed places when one of these libraries changes, and that their tests exist.
func TestLibraryInternals(t *testing.T) {
	const path = "docs/design/library-internals.md"
	page := read(t, path)
	pinned := regexp.MustCompile(`(hashicorp/(raft|memberlist|serf)|asynkron/protoactor-go|miekg/dns) \S+`).FindAllString(read(t, "go.mod"), -1)
	if len(pinned) != 5 {
		t.Errorf("go.mod has %q, want one version of each library", pinned)
	}
	for _, library := range pinned {
		if !strings.Contains(page, library) {
			t.Errorf("check each row of %s against %s, and then update the heading", path, library)
		}
	}
	var tests strings.Builder
	for _, file := range slices.Concat(glob("actors/*/*_test.go"), glob("actors/agent/logs/*_test.go"), glob("supervisor/*_test.go")) {
		tests.WriteString(read(t, file))
	}
	for _, row := range regexp.MustCompile("`(Test\\w+)` \\|").FindAllStringSubmatch(page, -1) {
		if !strings.Contains(tests.String(), "func "+row[1]+"(") {
			t.Errorf("%s names %s, which does not exist", path, row[1])
		}
	}
}
