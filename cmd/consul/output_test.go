package main

import (
	"io"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

func TestUnwritableOutput(t *testing.T) {
	for _, name := range cli.SavedOutput {
		if commands[name] == nil {
			t.Errorf("there is no command %q", name)
		}
	}
	_, closed := io.Pipe()
	closed.Close()
	for name, want := range map[string]int{"keygen": 1, "version": 0} {
		var stderr strings.Builder
		status := commands.Run([]string{name}, closed, &stderr)
		if status != want || strings.Contains(stderr.String(), "the output is incomplete") != (want == 1) {
			t.Errorf("%s: exit status %d, stderr %q", name, status, stderr.String())
		}
	}
}
