package durable

import (
	"io/fs"
	"strings"
	"syscall"
	"testing"

	"github.com/actor-consul/consul/actors/lib/util/platform"
)

func TestRemedy(t *testing.T) {
	for cause, want := range map[error]string{
		platform.ErrNoSpace:      "free disk space",
		platform.ErrQuota:        "space or raise the disk quota",
		platform.ErrProcessFiles: "agent's open file limit",
		platform.ErrSystemFiles:  "system's open file limit",
		platform.ErrReadOnly:     "read-write",
		fs.ErrPermission:         "write access",
		syscall.EFBIG:            "file size limit",
		syscall.EIO:              "kernel log",
	} {
		got := Remedy(&fs.PathError{Op: "open", Path: "file", Err: cause})
		if !strings.Contains(got, want) || strings.Contains(got, "space") != strings.Contains(want, "space") {
			t.Errorf("%v: the remedy is %q, want %q", cause, got, want)
		}
	}
}
