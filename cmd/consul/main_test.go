package main

import (
	"os"
	"strings"
	"testing"

	hcli "github.com/hashicorp/cli"
	"github.com/rogpeppe/go-internal/testscript"
	"golang.org/x/term"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"consul": main})
}

// TestCommandHelp checks the synopsis, the help and the completion of every command.
func TestCommandHelp(t *testing.T) {
	for name, create := range commands {
		t.Run(name, func(t *testing.T) {
			c := create(hcli.NewMockUi())
			if s := c.Synopsis(); s == "" || strings.Contains(s, "\n") || len(s) > 60 {
				t.Errorf("Synopsis() = %q, want one line of at most 60 characters, so that the list of commands fits in 80 columns", s)
			}
			help := c.Help()
			for _, want := range []string{"Usage: consul " + name, "Example:\n\n  $ consul " + name} {
				if !strings.Contains(strings.ReplaceAll(help, "$ (umask 077 && ", "$ "), want) {
					t.Errorf("Help() has no %q:\n%s", want, help)
				}
			}
			text, _, _ := strings.Cut(help, "\nExample:\n")
			for line := range strings.SplitSeq(text, "\n") {
				if len(line) > 80 && !term.IsTerminal(int(os.Stdout.Fd())) {
					t.Errorf("this line of the help is wider than 80 columns:\n%s", line)
				}
			}
			if _, ok := c.(hcli.CommandAutocomplete); !ok {
				t.Error("the command does not complete its flags")
			}
		})
	}
}
