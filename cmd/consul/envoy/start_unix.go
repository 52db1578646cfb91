//go:build unix

package envoy

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Start replaces this process with Envoy. It returns only on failure.
//
// The bootstrap contains an ACL token, so it must not stay on disk or appear on the command line. Envoy reads it from an unlinked file.
func Start(binary string, config []byte, args []string) error {
	path, err := inheritedFile(config)
	if err != nil {
		return err
	}
	err = unix.Exec(binary, arguments(binary, path, args), os.Environ())
	return fmt.Errorf("start %s: %w", binary, err)
}

const inheritedDir = "/dev/fd"

// inheritedFile writes an unlinked file that stays open across exec, and returns the path at which Envoy can read it.
func inheritedFile(content []byte) (string, error) {
	file, err := os.CreateTemp("", "envoy-*.json")
	if err != nil {
		return "", fmt.Errorf("%w: %w; set TMPDIR to use another directory", ErrWriteConfig, err)
	}
	defer file.Close()
	err = os.Remove(file.Name())
	if err == nil {
		_, err = file.Write(content)
	}
	if err == nil {
		_, err = file.Seek(0, 0) // on some systems, reopening /dev/fd shares this offset
	}
	var fd int
	if err == nil {
		fd, err = unix.Dup(int(file.Fd())) // the copy is not closed on exec
	}
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrWriteConfig, err)
	}
	return fmt.Sprintf("%s/%d", inheritedDir, fd), nil
}
