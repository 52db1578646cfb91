package durable

import (
	"errors"
	"io/fs"
	"syscall"

	"github.com/actor-consul/consul/actors/lib/util/platform"
)

// Remedy returns what an operator can do about a failed file operation.
func Remedy(err error) string {
	switch {
	case errors.Is(err, platform.ErrNoSpace):
		return "free disk space"
	case errors.Is(err, platform.ErrQuota):
		return "free disk space or raise the disk quota"
	case errors.Is(err, platform.ErrProcessFiles):
		return "raise the agent's open file limit (ulimit -n, or LimitNOFILE with systemd)"
	case errors.Is(err, platform.ErrSystemFiles):
		return "raise the system's open file limit (fs.file-max on Linux)"
	case errors.Is(err, syscall.EFBIG):
		return "raise the agent's file size limit (ulimit -f)"
	case errors.Is(err, platform.ErrReadOnly):
		return "check the file system and mount it read-write"
	case errors.Is(err, fs.ErrPermission):
		return "give the agent's user write access to the data directory"
	default:
		return "check the data directory, its disk and the kernel log"
	}
}
