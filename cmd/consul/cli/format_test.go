package cli

import (
	"strings"
	"testing"

	hcli "github.com/hashicorp/cli"
)

func TestFormatFlag(t *testing.T) {
	for _, test := range []struct {
		args           string
		value          []string
		text           string
		stdout, stderr string
	}{
		{"", []string{"a"}, "text", "text\n", ""},
		{"-format=pretty -detailed", []string{"a"}, "text", "text\n", ""},
		{"", nil, "", "", ""},
		{"-format=JSON", []string{"<a>"}, "text", "[\n   \"<a>\"\n]\n", ""},
		{"-format=json", nil, "text", "[]\n", ""},
		{"-format=json -detailed=false", nil, "", "[]\n", ""},
		{"-format=json stray", nil, "", "[]\n", "ignoring"},
		{"-detailed -format=json", nil, "", "", "-detailed cannot be combined with -format=json"},
		{"-detailed -format=json stray", nil, "", "", "-detailed cannot be combined with -format=json"},
		{"-format=xml", nil, "text", "", "must be one of pretty, json"},
		{"-format=", nil, "text", "", "must be one of pretty, json"},
	} {
		ui := hcli.NewMockUi()
		c := NewBase(ui, Usage{Name: "config list"})
		c.FormatFlag("detailed")
		c.Flags.Bool("detailed", false, "")
		if _, ok := c.Parse(strings.Fields(test.args), 0, 0); ok {
			c.Show(test.value, test.text)
		}
		stdout, stderr := ui.OutputWriter.String(), ui.ErrorWriter.String()
		if stdout != test.stdout || !strings.Contains(stderr, test.stderr) || (stderr == "") != (test.stderr == "") {
			t.Errorf("%q: stdout %q and stderr %q, want %q and %q", test.args, stdout, stderr, test.stdout, test.stderr)
		}
	}
}
