package watchplan

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
)

// TokenInterval is how often a watch without its token reads the file.
const TokenInterval = time.Second

// ErrEmpty is the error for a token file that has not been written yet.
var ErrEmpty = errors.New("is empty")

// ReadToken returns the token in a file. The official client would ignore an empty file, and ACLs would silently filter the results.
func ReadToken(path string) (string, error) {
	token, err := textfile.ReadToken(path)
	if err == nil && token == "" {
		err = fmt.Errorf("the token file %s %w", path, ErrEmpty)
	}
	return token, err
}

// AwaitToken waits until a file has a token, and calls waiting before each pause. It returns "" if ACLs are disabled.
func AwaitToken(ctx context.Context, path string, aclsDisabled func() (bool, error), waiting func(reason error)) (string, error) {
	for {
		token, reason := ReadToken(path)
		if reason == nil {
			return token, nil
		}
		if disabled, err := aclsDisabled(); disabled || err != nil {
			return "", err
		}
		waiting(reason)
		if !wallclock.Pause(ctx, TokenInterval) {
			return "", context.Cause(ctx)
		}
	}
}
