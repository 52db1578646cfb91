package supervisor

import (
	"encoding/base64"
	"encoding/json/jsontext"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	hcli "github.com/hashicorp/cli"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// CheckJSONOutput runs every command that shows something with -format=json, and compares the result with the default format's.
func CheckJSONOutput(t *testing.T, commands cli.Table) {
	c := &readsCluster{matrixCluster: startReadsCluster(t), commands: commands}
	c.values["directory"], c.values["snapshot"] = t.TempDir(), filepath.Join(t.TempDir(), "snapshot")
	_, c.values["http-port"], _ = net.SplitHostPort(c.server.at("http"))
	agenttest.Check(t, os.Mkdir(filepath.Join(c.values["directory"], "kv"), 0o700))
	agenttest.Check(t, os.WriteFile(filepath.Join(c.values["directory"], "kv", "victim-new"), nil, 0o600))
	agenttest.Check(t, os.WriteFile(c.values["snapshot"], []byte(c.must(t, c.server, "GET /v1/snapshot", "")), 0o600))
	c.must(t, c.server, "PUT /v1/agent/service/maintenance/victim-local?enable=true", "")
	for _, row := range commandRows(t) {
		t.Run(row.String(), func(t *testing.T) {
			if commands[row.command] == nil {
				t.Fatal("add the command's package to reads_commands_test.go, or the command to notListing")
			}
			hasFormat := strings.Contains(commands[row.command](hcli.NewMockUi()).Help(), " -format=FORMAT")
			if reason := withoutFormat[row.command]; hasFormat == (reason != "") {
				t.Fatalf("has -format: %t, reason in withoutFormat: %q; want exactly one of them", hasFormat, reason)
			}
			if hasFormat && notRunAsJSON[row.command] == "" {
				c.checkJSON(t, row)
			}
		})
	}
}

func (c *readsCluster) checkJSON(t *testing.T, row *readRow) {
	if got := c.runCommand(row, "-format=xml"); got.status == 0 || got.text != "" || !strings.Contains(got.stderr, "for flag -format: must be one of") {
		t.Errorf("an unknown format gives %s; want a usage error", got)
	}
	var text, got readResult
	eventually(func() bool { // the cluster's health can change between the two runs
		text, got = c.runCommand(row), c.runCommand(row, "-format=json")
		return got.status == text.status
	})
	if got.status != text.status {
		t.Fatalf("got %s; the default format gives %s", got, text)
	}
	if row.is(failsInFixture) && got.text == "" {
		return
	}
	if value := jsontext.Value(got.text); !value.IsValid() || value.Kind() != '[' && value.Kind() != '{' {
		t.Fatalf("got %s; want one JSON object or list", got)
	}
	if row.is(changesByItself) {
		text.text = victimName.ReplaceAllString(text.text, "")
	}
	for _, name := range victimName.FindAllString(text.text, -1) {
		if !strings.Contains(got.text, name) && !strings.Contains(row.args, name) {
			t.Errorf("%s is missing from %s", name, got.text)
		}
	}
	if text.text != "" && !sharesString(got.text, text.text+base64.StdEncoding.EncodeToString([]byte(strings.TrimSpace(text.text)))) {
		t.Errorf("%s has nothing in common with the default format's\n%s", got.text, text.text)
	}
	if slices.Contains(strings.Fields(row.args), "-keys") && hasMarker(got.text, privateMarker) {
		t.Errorf("%s shows values", got.text)
	}
	if strings.Contains(got.text, matrixManager) && !strings.Contains(text.text, matrixManager) {
		t.Errorf("%s shows a token that the default format hides", got.text)
	}
}

// sharesString reports whether one of a document's strings or names occurs in a text.
func sharesString(document, text string) bool {
	tokens := jsontext.NewDecoder(strings.NewReader(document))
	for {
		token, err := tokens.ReadToken()
		if err != nil {
			return false
		}
		if token.Kind() == '"' && len(token.String()) > 2 && strings.Contains(text, token.String()) {
			return true
		}
	}
}

// runCommand runs a row's command with the management token, and returns the exact exit status.
func (c *readsCluster) runCommand(row *readRow, flags ...string) (r readResult) {
	ui := hcli.NewMockUi()
	command := c.commands[row.command](ui)
	if strings.Contains(command.Help(), "-http-addr=ADDR") {
		flags = append(flags, "-http-addr="+c.server.at("http"), "-token="+matrixManager)
	}
	r.status = command.Run(append(flags, strings.Fields(c.expand(row.args, false))...))
	r.text, r.stderr = ui.OutputWriter.String(), ui.ErrorWriter.String()
	return r
}
