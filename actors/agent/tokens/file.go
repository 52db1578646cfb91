package tokens

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/messages"
)

// fileName is the name of the file with the tokens that were set over HTTP, in the data
// directory.
const fileName = "acl-tokens.json"

// file is the path of that file; empty: tokens are not persisted.
type file string

func newFile(dataDir string) file { return file(filepath.Join(dataDir, fileName)) }

// read returns the tokens of the file, none if there is no file.
func (f file) read() (map[messages.TokenUse]setToken, error) {
	text, err := os.ReadFile(string(f))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the persisted ACL tokens: %w", err)
	}
	set, err := decode(text)
	if err != nil {
		return nil, fmt.Errorf("cannot read the persisted ACL tokens: %s: %w; repair or remove the file, and set the tokens again with `consul acl set-agent-token`", f, err)
	}
	return set, nil
}

// write replaces the file. Only its owner may read it.
func (f file) write(s state) error {
	text, err := s.encode()
	if err != nil {
		return err
	}
	if err := durable.WriteFile(string(f), text, 0o600); err != nil {
		return fmt.Errorf("cannot persist the ACL tokens: %w", err)
	}
	return nil
}
