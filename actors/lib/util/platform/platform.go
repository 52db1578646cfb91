// Package platform has what differs between Unix and Windows: the errors that the agent
// distinguishes, the lock of a file, a log file that can be renamed while it is open, and the
// end of a program with all processes that it has started.
//
//	if errors.Is(err, platform.ErrConnRefused) { … }
//
// Package syscall has the errors, too, but on Windows its constants are not what the network
// and the file system return.
package platform

import "errors"

// ErrLocked is returned by Lock if another process has the lock.
var ErrLocked = errors.New("another process holds the lock")
