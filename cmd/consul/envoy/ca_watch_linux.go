package envoy

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// WatchCA makes the Envoy that Start runs reload the agent's CA file whenever it is replaced. Envoy does that only for an SDS secret, which
// needs a separate file. After an error, the bootstrap still has the current certificates.
func (a *Agent) WatchCA(file string) error {
	path, err := filepath.Abs(file)
	if err != nil {
		return err
	}
	err = checkWatchable(path, a.CAs)
	if err != nil {
		return err
	}
	secret, err := encode(object{"resources": []any{object{
		"@type": typeURL + "extensions.transport_sockets.tls.v3.Secret", "name": caSecret,
		"validation_context": object{"trusted_ca": object{"filename": path}},
	}}}, "")
	if err != nil {
		return err
	}
	a.CASecretPath, err = inheritedFile(secret)
	return err
}

// checkWatchable returns an error if Envoy could not read the certificates from a file, or could not watch it. Envoy would not start.
func checkWatchable(path, certificates string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return errors.New("it is not a regular file")
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if strings.TrimSpace(string(text)) != strings.TrimSpace(certificates) {
		return errors.New("it must be UTF-8 with Unix line endings and no byte order mark")
	}
	for _, dir := range []string{filepath.Dir(path), inheritedDir} { // Envoy needs an inotify instance for each
		fd, err := unix.InotifyInit1(unix.IN_CLOEXEC)
		if err != nil {
			return fmt.Errorf("watch it: %w; raise fs.inotify.max_user_instances", err)
		}
		defer unix.Close(fd)
		_, err = unix.InotifyAddWatch(fd, dir, unix.IN_MOVED_TO)
		if err != nil {
			return fmt.Errorf("watch %s with inotify: %w", dir, err)
		}
	}
	return nil
}
