package connectca

import (
	"fmt"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

// TestVaultSecrets checks that Vault secrets are redacted, that clients can write back what they have read, and that the secrets
// go nowhere else.
func TestVaultSecrets(t *testing.T) {
	login := func(mount string) map[string]any {
		return map[string]any{"type": "approle", "mount_path": mount, "params": []any{map[string]any{"role_id": "r", "secret_id": "hidden"}}}
	}
	for _, tt := range []struct {
		name        string
		was, change map[string]any
		kept        bool
	}{
		{"token", map[string]any{"token": "hidden"}, nil, true},
		{"token_elsewhere", map[string]any{"token": "hidden"}, map[string]any{"Address": "http://other"}, false},
		{"another_token", map[string]any{"token": "hidden"}, map[string]any{"Token": "new"}, false},
		{"login", map[string]any{"auth_method": login("a")}, nil, true},
		{"login_elsewhere", map[string]any{"auth_method": login("a")}, map[string]any{"Address": "http://other"}, false},
		{"another_method", map[string]any{"auth_method": login("a")}, map[string]any{"AuthMethod": map[string]any{"Type": "approle", "Params": map[string]any{}}}, false},
		{"from_a_file", map[string]any{"auth_method": login("a")}, map[string]any{"AuthMethod": map[string]any{"Type": "approle", "MountPath": "a", "Params": map[string]any{"secret_id_file_path": "f"}}}, false},
	} {
		was := &wire.CAConfiguration{Provider: Vault, Config: Settings(tt.was)}
		was.Config["Address"] = "http://vault"
		want := Redacted(was)
		if strings.Contains(fmt.Sprint(want.Config), "hidden") || !strings.Contains(fmt.Sprint(was.Config), "hidden") {
			t.Errorf("%s: clients are shown %v of %v", tt.name, want.Config, was.Config)
		}
		for key, value := range tt.change {
			want.Config[key] = value
		}
		if is, err := Normalize(was, want); err != nil || strings.Contains(fmt.Sprint(is.Config), "hidden") != tt.kept {
			t.Errorf("%s: %v, %v", tt.name, is, err)
		}
	}
}
