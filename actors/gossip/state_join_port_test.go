package gossip

import (
	"errors"
	"strings"
	"testing"
)

func TestJoinOnWrongPort(t *testing.T) {
	for text, want := range map[string]bool{
		"join 10.0.0.1:80: received invalid msgType (72)":                                true,
		"join 10.0.0.1:8500: encryption is configured but remote state is not encrypted": true,
		"join 10.0.0.1:8301: encryption is configured but remote state is not encrypted": false,
		"join [fd00::1]:8300: EOF":                                                       true,
		"join [fd00:8300::1]:8301: EOF":                                                  false,
	} {
		if err := (Config{}).explainJoinError(errors.New(text), true); strings.Contains(err.Error(), "gossip port") != want {
			t.Errorf("got %q; want advice about the port: %t", err, want)
		}
	}
}
