package supervisor

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	grpcactor "github.com/actor-consul/consul/actors/connect/grpc"
	httpactor "github.com/actor-consul/consul/actors/http"
	"github.com/actor-consul/consul/actors/http/ui"
	"github.com/actor-consul/consul/actors/serverrpc"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

const matrixFile = "testdata/permission_matrix.txt"

var allControls = flag.Bool("all-controls", false, "run the control of each row of the permission matrix at every kind of agent, instead of at one")

// matrixRow is a line of matrixFile, which explains the fields.
type matrixRow struct{ expect, entry, rest, body string }

func (r matrixRow) String() string { return strings.TrimSpace(r.entry + " " + r.rest + " " + r.body) }

func (r matrixRow) needsSecureCluster() bool {
	return r.expect == "audits" || r.expect == "manages" || r.expect == "rejects"
}

// protocol returns the first word of the entry point, or "HTTP", and the name of the entry point in that protocol.
func (r matrixRow) protocol() (protocol, name string) {
	if protocol, name, _ = strings.Cut(r.entry, " "); strings.HasPrefix(name, "/") {
		return "HTTP", r.entry
	}
	return protocol, name
}

func matrixRows(t *testing.T) (rows []matrixRow) {
	text, err := os.ReadFile(matrixFile)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if strings.TrimSpace(line) == "" || line[0] == '#' {
			continue
		}
		f := append(strings.SplitN(line, "|", 4), "", "", "")
		row := matrixRow{strings.TrimSpace(f[0]), strings.TrimSpace(f[1]), strings.TrimSpace(f[2]), strings.TrimSpace(f[3])}
		if !slices.Contains([]string{"reads", "writes", "denies", "readable", "fatal", "open", "audits", "manages", "rejects"}, row.expect) {
			t.Fatalf("unknown expectation in %q", line)
		}
		rows = append(rows, row)
	}
	return rows
}

// entryPoints lists all entry points of an agent, from the tables that serve them.
func entryPoints(t *testing.T) []string {
	all := append(httpactor.Routes(), "SNAPSHOT save", "SNAPSHOT restore")
	for _, page := range ui.EntryPoints() {
		all = append(all, "UI "+page)
	}
	for method := range maps.Keys(serverrpc.Methods()) {
		all = append(all, "RPC "+method)
	}
	for _, method := range serverrpc.Calls() {
		all = append(all, "CALL "+methodName(method))
	}
	for _, method := range grpcactor.Methods() {
		all = append(all, "GRPC "+methodName(method))
	}
	files, _ := filepath.Glob("../messages/agentrpc/*.go") // the pattern is valid
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, command := range regexp.MustCompile(`\bCommand = "([^"]+)"`).FindAllStringSubmatch(string(text), -1) {
			all = append(all, "COMMAND "+command[1])
		}
	}
	return all
}

func TestPermissionMatrixIsComplete(t *testing.T) {
	rows, entries := matrixRows(t), entryPoints(t)
	for _, entry := range entries {
		if !slices.ContainsFunc(rows, func(r matrixRow) bool { return r.entry == entry }) {
			t.Errorf("%s has no row in %s: add a request that is aimed at the victim's data", entry, matrixFile)
		}
	}
	for _, row := range rows {
		if !slices.Contains(entries, row.entry) {
			t.Errorf("%s has a row for %s, which does not exist", matrixFile, row.entry)
		}
	}
	t.Logf("%d entry points, %d rows", len(entries), len(rows))
}

// matrixPlace is an agent that gets a request for dc1.
type matrixPlace struct {
	name  string
	agent *site
	query string // added to an HTTP request
}

// placesFor returns the places that serve a row.
func (c *matrixCluster) placesFor(row matrixRow) []matrixPlace {
	server, client := matrixPlace{"a server", c.server, ""}, matrixPlace{"a client agent", c.client, ""}
	remote := matrixPlace{"a server of another datacenter", c.remote, "dc=dc1"}
	switch protocol, name := row.protocol(); {
	case protocol == "HTTP" && ignoresDatacenter(name), protocol == "COMMAND", protocol == "UI" && strings.HasPrefix(row.rest, "agent"):
		return []matrixPlace{server, client}
	case protocol == "HTTP" && strings.HasPrefix(name, "GET "):
		return []matrixPlace{server, client, remote, {"the replica of a client agent", c.client, "stale"}}
	case protocol == "HTTP", protocol == "UI":
		return []matrixPlace{server, client, remote}
	case protocol == "GRPC" && (name == "Query" || strings.HasPrefix(row.rest, "victim-local") || row.body == "{victim}"):
		return []matrixPlace{server, client}
	case protocol == "GRPC", name == "AutoEncrypt.Sign", protocol == "CALL" && name != "Subscribe":
		return []matrixPlace{server}
	default:
		return []matrixPlace{server, remote}
	}
}

// TestPermissionMatrix sends a request that is aimed at a victim's data to every entry point, at every kind of agent, with every
// kind of untrusted caller. The management token is the control: it shows that the request would have worked.
func TestPermissionMatrix(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c, rows := newMatrixCluster(t), slices.DeleteFunc(matrixRows(t), matrixRow.needsSecureCluster)
	// Reads come first, and forms before other writes: the controls leave objects behind that name the victim and that others may read.
	order := func(r matrixRow) int {
		switch {
		case r.expect == "reads" || strings.Contains(r.entry, "GET "):
			return 0
		case strings.HasPrefix(r.entry, "UI "):
			return 1
		default:
			return 2
		}
	}
	slices.SortStableFunc(rows, func(a, b matrixRow) int { return cmp.Compare(order(a), order(b)) })
	t.Run("guesses", func(t *testing.T) { c.checkGuesses(t, rows) })
	t.Run("rows", func(t *testing.T) {
		requests := 0
		for i, row := range rows {
			requests += c.checkRow(t, row, i)
		}
		if changes := c.restoreVictim(t); len(changes) > 0 {
			t.Errorf("a read has changed %s", changes[0])
		}
		t.Logf("%d requests of untrusted callers", requests)
	})
	t.Run("members", c.checkMembers)
	t.Run("peering", c.checkPeering)
	t.Run("revoked", func(t *testing.T) { c.checkRevoked(t, rows) })
}

// checkRow returns the number of requests that untrusted callers have sent. number chooses the place of the control.
func (c *matrixCluster) checkRow(t *testing.T, row matrixRow, number int) (requests int) {
	places := c.placesFor(row)
	for _, place := range places {
		for _, caller := range c.callers {
			if caller.upperCase && c.expand(row.String(), true) == c.expand(row.String(), false) {
				continue
			}
			requests++
			got, where := c.send(t, row, place, caller), fmt.Sprintf("%s at %s with %s", row, place.name, caller.name)
			if part := revealed(row, caller, got); part != "" {
				t.Errorf("%s shows the victim's data: %q", where, part)
			}
			if !got.denied && (row.expect == "denies" || row.expect == "fatal" || row.expect == "readable" && !caller.readsCatalog) {
				t.Errorf("%s is not denied: %.200q", where, got.text)
			}
		}
	}
	if row.expect != "reads" && !strings.Contains(row.entry, "GET ") {
		if changes := c.restoreVictim(t); len(changes) > 0 {
			t.Errorf("%s lets an untrusted caller change %s", row, changes[0])
		}
	}
	for i, place := range places {
		if *allControls || i == number%len(places) {
			c.checkControl(t, row, place)
		}
	}
	return requests
}

// checkControl fails unless the management token achieves what the row expects.
func (c *matrixCluster) checkControl(t *testing.T, row matrixRow, place matrixPlace) {
	if row.expect == "open" || row.expect == "fatal" {
		return
	}
	got := c.send(t, row, place, matrixCaller{token: matrixManager})
	switch {
	case row.expect == "reads" && revealed(row, matrixCaller{}, got) == "":
		t.Errorf("%s at %s does not show the victim's data to the management token: %.200q", row, place.name, got.text)
	case row.expect == "writes" && len(c.restoreVictim(t)) == 0:
		t.Errorf("%s at %s does not let the management token change the victim's data: %.200q", row, place.name, got.text)
	case got.denied:
		t.Errorf("%s at %s denies the management token: %.200q", row, place.name, got.text)
	}
}
