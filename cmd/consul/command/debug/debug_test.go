package debug

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	hcli "github.com/hashicorp/cli"
	"github.com/hashicorp/consul/api"
)

// TestDebugCaptures checks what -capture selects.
func TestDebugCaptures(t *testing.T) {
	for name, tt := range map[string]struct{ args, want []string }{
		"all":         {nil, captures},
		"some":        {[]string{"-capture=host", "-capture=logs"}, []string{"host", "logs"}},
		"former_name": {[]string{"-capture=cluster"}, []string{"members"}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newDebugCommand(hcli.NewMockUi()).(*debugCommand)
			if _, ok := c.Parse(tt.args, 0, 0); !ok {
				t.Fatal("parse() refused")
			}
			if err := c.checkFlags(); err != nil || !slices.Equal(c.captures, tt.want) {
				t.Errorf("records %q, %v; want %q", c.captures, err, tt.want)
			}
		})
	}
}

func TestLogEndsWithItsStream(t *testing.T) {
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "last line") }))
	defer agent.Close()
	client, err := api.NewClient(&api.Config{Address: agent.URL})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	r := &recording{debugCommand: &debugCommand{output: t.TempDir()}, agent: client}
	if err := r.log(ctx); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(filepath.Join(r.output, "consul.log")); string(got) != "last line\n" {
		t.Errorf("the log has %d bytes (%v), want only the agent's line", len(got), err)
	}
}
