package enroll

import (
	"path/filepath"
	"strings"

	"github.com/actor-consul/consul/messages/lib/durable"
)

// publicCAFile is a copy of CAFile in a directory without secrets, which a sandbox or container can mount. A mount of the file itself
// would not follow a rotation.
const publicCAFile = "secure/public/ca.pem"

func (c *Credentials) saveCAFile(dataDir string) error {
	public, text := filepath.Join(dataDir, publicCAFile), []byte(strings.Join(c.Roots, ""))
	err := durable.MkdirAll(filepath.Dir(public), 0o755)
	if err == nil {
		err = durable.WriteFile(public, text, 0o644)
	}
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(dataDir, CAFile), text, 0o644)
}
