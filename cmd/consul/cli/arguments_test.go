package cli

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

// echoCommand prints the arguments that it has parsed.
type echoCommand struct {
	Base
	name string
}

func (c *echoCommand) Run(args []string) int {
	operands, ok := c.Parse(args, 0, -1)
	if !ok {
		return 1
	}
	c.UI.Output(fmt.Sprintf("ran %q %v", c.name, operands))
	return 0
}

func TestFlagsAreToldFromValues(t *testing.T) {
	t.Setenv("HOME", t.TempDir()) // where -autocomplete-install would write
	echo := func(name string, flagsFirst bool) func(UI) Command {
		return func(ui UI) Command {
			c := &echoCommand{Base: NewBase(ui, Usage{Name: name})}
			c.FlagsFirst, c.Spaced = flagsFirst, "verbose"
			c.Flags.StringVar(&c.name, "name", "", "")
			c.Flags.Bool("verbose", false, "")
			c.Flags.Int("n", 0, "")
			return c
		}
	}
	table := Table{"lock": echo("lock", true), "kv get": echo("kv get", false), "kv": func(ui UI) Command { return NewGroup(ui, Usage{Name: "kv"}) }}
	for _, tt := range []struct {
		line, want string
		status     int
	}{
		{"lock backup pg_dump -h db", `ran "" [backup pg_dump -h db]`, 0},
		{"lock -verbose df -help --help -v -version", `ran "" [df -help --help -v -version]`, 0},
		{"lock a consul -autocomplete-install", `ran "" [a consul -autocomplete-install]`, 0},
		{"lock -- df -h", `ran "" [df -h]`, 0},
		{"kv get a -name=-h", `ran "-h" [a]`, 0},
		{"kv get -name=-verbose -verbose -n -1 a", `ran "-verbose" [a]`, 0},
		{"kv get -name name -verbose a", `ran "name" [a]`, 0},
		{"kv get -name -other a", `ran "-other" [a]`, 0},
		{"kv get -name ---verbose a", `ran "---verbose" [a]`, 0},
		{"kv get -name - a", `ran "-" [a]`, 0},
		{"lock a df -name -verbose", `ran "" [a df -name -verbose]`, 0},
		{"kv get -- -h", `ran "" [-h]`, 0},

		{"kv get a -name -h", "-name has no value before -h", 1},
		{"kv get -name -verbose a", "-name has no value before -verbose; check for an unset variable, or write -name=VALUE", 1},
		{"kv get a --name --n=3", "-name has no value before --n;", 1},
		{"lock -verbose -name -n=3 a df", "-name has no value before -n;", 1},
		{"lock -typo a df -h", "unknown flag -typo", 1},
		{"-name=x lock a df -h", "Invalid flags before the subcommand", 1},
		{"kv gte -name -h", `unknown command "gte"`, 1},

		{"lock -h", "Usage: consul lock", 0},
		{"lock -verbose --help a df", "Usage: consul lock", 0},
		{"lock -verbose true -h", "Usage: consul lock", 0},
		{"lock -n=many -h", "Usage: consul lock", 0},
		{"-h lock a df", "Usage: consul lock", 0},
		{"help lock a df", "Usage: consul lock", 0},
		{"kv help get -name", "Usage: consul kv get", 0},
		{"kv get a -help", "Usage: consul kv get", 0},
		{"kv -h", "Subcommands:", 0},
	} {
		var output bytes.Buffer
		status := table.Run(strings.Fields(tt.line), &output, &output)
		if got := output.String(); status != tt.status || !strings.Contains(got, tt.want) || strings.HasPrefix(got, "ran") != strings.HasPrefix(tt.want, "ran") {
			t.Errorf("%s exits with %d, want %d and %q:\n%s", tt.line, status, tt.status, tt.want, got)
		}
	}
}
