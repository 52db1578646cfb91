package inherit

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/actors/lib/util/durable"
)

// fileName is the file in the data directory that holds the servers' last known policies.
const fileName = "server-defaults.json"

// load returns the saved policies, which are unknown if there is no file.
func load(dataDir string) (saved defaults.Servers, err error) {
	if dataDir == "" {
		return saved, nil
	}
	path := filepath.Join(dataDir, fileName)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return saved, nil
	}
	if err != nil {
		return saved, err
	}
	if json.Unmarshal(text, &saved) != nil || !saved.ACL.Valid() || !saved.Intentions.Valid() {
		return defaults.Servers{}, fmt.Errorf("%s is damaged", path)
	}
	return saved, nil
}

func save(dataDir string, policies defaults.Servers) error {
	text, err := json.Marshal(policies)
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(dataDir, fileName), text, 0o600)
}
