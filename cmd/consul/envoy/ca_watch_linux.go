package envoy

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"github.com/actor-consul/consul/actors/lib/mesh/envoyversion"
	"github.com/actor-consul/consul/actors/lib/util/textfile"
)

// WatchCA makes the Envoy that Start runs reload the agent's CA file whenever it is replaced. Envoy does that only for an SDS secret, which
// needs a separate file. After an error, the bootstrap still has the current certificates.
func (a *Agent) WatchCA(path, binary string, version envoyversion.Version) error {
	if !filepath.IsAbs(path) {
		dir, err := os.Getwd()
		if err != nil {
			return err
		}
		path = dir + "/" + path // filepath.Abs would name a different file if .. follows a link
	}
	err := checkWatchable(path, version)
	if err != nil {
		return err
	}
	if isScript(binary) { // it may close the secret's descriptor, or start Envoy as another user or in a container
		return fmt.Errorf("%s is a script, so Envoy may be unable to read the file; set -envoy-binary to Envoy itself", binary)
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
// During a rotation, the file can already differ from Agent.CAs.
func checkWatchable(path string, version envoyversion.Version) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return errors.New("it is not a regular file")
	}
	parent, _ := filepath.Split(path)
	err = cmp.Or(checkLocation(parent, version), checkLocation(path, version))
	if err != nil {
		return err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	decoded, err := textfile.Decode(text)
	if err != nil || !bytes.Equal(bytes.TrimSpace(text), bytes.TrimSpace(textfile.UnixLines(decoded))) {
		return errors.New("it must be UTF-8 with Unix line endings and no byte order mark")
	}
	err = checkBundle(text)
	if err != nil {
		return err
	}
	for _, dir := range []string{parent, inheritedDir} { // Envoy needs an inotify instance for each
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

// checkLocation returns an error for a path that Envoy rejects. With such a path in an SDS secret, it keeps running and never connects.
func checkLocation(path string, version envoyversion.Version) error {
	if !utf8.ValidString(path) {
		return errors.New("its path is not UTF-8")
	}
	resolved, err := filepath.EvalSymlinks(path)
	if err != nil {
		return fmt.Errorf("resolve its path: %w", err)
	}
	within := func(dir string) bool { return strings.HasPrefix(resolved+"/", dir+"/") }
	switch {
	case within("/dev/shm") && version != "":
		return version.Require(envoyversion.SharedMemoryFiles, "files in /dev/shm")
	case within("/dev"), within("/proc"), within("/sys"):
		return errors.New("Envoy cannot watch files in /dev, /proc or /sys")
	}
	return nil
}

// checkBundle returns an error unless every PEM block is a certificate or a CRL. Envoy exits if an inline bundle is invalid, but with an
// invalid SDS secret it keeps running and never connects.
func checkBundle(text []byte) error {
	valid := 0
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		_, err := x509.ParseCertificate(block.Bytes)
		if block.Type == "X509 CRL" {
			_, err = x509.ParseRevocationList(block.Bytes)
		}
		if err == nil {
			valid++
		}
	}
	if valid == 0 || valid != bytes.Count(text, []byte("-----BEGIN ")) { // Decode skips malformed blocks
		return errors.New("it must contain only valid PEM certificates")
	}
	return nil
}

// isScript reports whether a program starts with #!.
func isScript(path string) bool {
	file, err := os.Open(path)
	if err != nil {
		return false // only a binary can run without being readable
	}
	defer file.Close()
	start, err := io.ReadAll(io.LimitReader(file, 2))
	return err == nil && string(start) == "#!"
}
