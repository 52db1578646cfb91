package enroll

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
)

// ErrNoToken follows the name of a file in which the join token may still appear.
var ErrNoToken = errors.New("is missing or empty; save the output of `consul join-token create` there")

// ReadToken reads the join token in a file.
func ReadToken(path string) (*Token, error) {
	text, err := textfile.ReadToken(path)
	switch {
	case errors.Is(err, fs.ErrNotExist), err == nil && text == "":
		return nil, fmt.Errorf("%s %w", path, ErrNoToken)
	case err != nil:
		return nil, fmt.Errorf("cannot read the join token: %w; it must be a text file that the agent's user can read", err)
	}
	t, err := ParseToken(text)
	if err != nil {
		return nil, fmt.Errorf("cannot use %s: %w", path, err)
	}
	return t, nil
}
