package cli

import (
	"io"
	"sync/atomic"
)

// SavedOutput lists the commands whose output users save as a backup, a secret or a configuration. They fail if it cannot be written.
// The exit status of other commands reports only their work, so a full log disk does not fail a write that has succeeded.
var SavedOutput = []string{
	"acl bootstrap", "acl token create", "acl token read", "config read", "connect ca get-config", "connect envoy", "join-token create",
	"keygen", "kv export", "kv get", "peering generate-token", "snapshot decode",
}

// checkedWriter records the first error, which the UI ignores.
type checkedWriter struct {
	to     io.Writer
	failed atomic.Pointer[error]
}

// Write implements io.Writer.
func (w *checkedWriter) Write(p []byte) (int, error) {
	n, err := w.to.Write(p)
	if err != nil {
		w.failed.CompareAndSwap(nil, &err)
	}
	return n, err
}
