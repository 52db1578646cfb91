package enroll

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"

	"github.com/actor-consul/consul/actors/lib/util/durable"
)

// publicCAFile is a copy of CAFile in a directory without secrets, which a sandbox or container can mount. A mount of the file itself
// would not follow a rotation.
const publicCAFile = "secure/public/ca.pem"

func (c *Credentials) saveCAFile(dataDir string) error {
	public, text := filepath.Join(dataDir, publicCAFile), []byte(strings.Join(c.Roots, ""))
	err := durable.MkdirAll(filepath.Dir(public), 0o755)
	if err == nil {
		err = writeIfChanged(public, text)
	}
	if err != nil {
		return err
	}
	return writeIfChanged(filepath.Join(dataDir, CAFile), text)
}

// writeIfChanged avoids two syncs at each start and renewal.
func writeIfChanged(path string, text []byte) error {
	old, err := os.ReadFile(path)
	if err == nil && bytes.Equal(old, text) {
		return nil
	}
	return durable.WriteFile(path, text, 0o644)
}
