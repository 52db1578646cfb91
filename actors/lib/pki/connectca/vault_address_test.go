package connectca

import (
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

func TestCredentialsInVaultAddress(t *testing.T) {
	const address, shown, moved = "https://user:password@vault:8200", "https://hidden@vault:8200", "https://hidden@other:8200"
	stored := &wire.CAConfiguration{Provider: Vault, Config: map[string]any{"Address": address, "Token": "token"}}
	read := Redacted(stored)
	if got := read.Config["Address"]; got != shown {
		t.Errorf("the address reads as %q", got)
	}
	if keepVaultSecrets(stored, read); read.Config["Address"] != address || read.Config["Token"] != "token" {
		t.Errorf("writing it back gives %v", read.Config)
	}
	elsewhere := &wire.CAConfiguration{Provider: Vault, Config: map[string]any{"Address": moved}}
	if keepVaultSecrets(stored, elsewhere); elsewhere.Config["Address"] != moved || elsewhere.Config["Token"] != nil {
		t.Errorf("a different host gets %v", elsewhere.Config)
	}
}
