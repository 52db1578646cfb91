package agent

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/config"
)

func TestLogFileHasConsoleMessages(t *testing.T) {
	dir := t.TempDir()
	log, err := openLog(&config.Runtime{LogLevel: "info", LogFile: filepath.Join(dir, "consul.log")}, cli.NewConsole(nil), []config.Warning{{Text: "ui is deprecated"}})
	if err != nil {
		t.Fatal(err)
	}
	log.close(errors.New("the port is in use"))
	files, err := os.ReadDir(dir)
	if err != nil || len(files) == 0 {
		t.Fatal("no log file: ", err)
	}
	text, err := os.ReadFile(filepath.Join(dir, files[0].Name()))
	if !strings.Contains(string(text), "ui is deprecated") || !strings.Contains(string(text), "the port is in use") {
		t.Errorf("the log file has %q, %v", text, err)
	}
}
