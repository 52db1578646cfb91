package endpoint

import (
	"fmt"
	"net/url"

	"github.com/actor-consul/consul/messages/wire"
)

// maxKeyInURL limits the length of a new key after percent-encoding. It leaves 4 KiB of the default
// http_config.max_header_bytes for the rest of a request.
const maxKeyInURL = 60 << 10

// checkNewKey rejects an operation that would create a key too long for a URL: the KV API could neither read nor delete it.
// A longer key that already exists stays writable.
func checkNewKey(env *Env, op wire.KVOp, key string) error {
	const longestEscape = len("%FF")
	if len(key)*longestEscape <= maxKeyInURL || op != wire.KVSet && op != wire.KVCAS && op != wire.KVLock {
		return nil
	}
	encoded := len((&url.URL{Path: key}).EscapedPath())
	if encoded <= maxKeyInURL {
		return nil
	}
	if _, existing := env.View.KVSGet(nil, key); existing != nil {
		return nil
	}
	return fmt.Errorf("the key %.40q… takes %d bytes in a URL, and the limit is %d; use a shorter key", key, encoded, maxKeyInURL)
}
