package container

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/actor-consul/consul/cmd/consul/config"
)

// prepare gives the user the data directory itself, or returns the reason why the agent with these flags must stay root.
func (u user) prepare(args []string, data string) error {
	if !canSwitchUsers() {
		return errors.New("the container lacks one of the capabilities CHOWN, DAC_OVERRIDE, SETUID and SETGID")
	}
	if err := u.checkAccess(args, data, implicitFiles()); err != nil {
		return err
	}
	return os.Chown(data, u.uid, u.gid) // fails on some network volumes, and in a user namespace without this user
}

func canSwitchUsers() bool {
	const needed = 1<<unix.CAP_CHOWN | 1<<unix.CAP_DAC_OVERRIDE | 1<<unix.CAP_SETUID | 1<<unix.CAP_SETGID
	var sets [2]unix.CapUserData
	return unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]) == nil && sets[0].Effective&needed == needed
}

// checkAccess returns an error if the user cannot use a file that the agent's configuration names, or an implicit file. It assumes
// that the user will own the data directory.
func (u user) checkAccess(args []string, data string, implicit []string) error {
	set := flag.NewFlagSet("agent", flag.ContinueOnError)
	set.SetOutput(io.Discard)
	flags := config.Flags(set)
	flags.Local = Local(os.Getenv)
	if set.Parse(args) != nil {
		return errors.New("the flags cannot be checked")
	}
	paths, err := config.UsedPaths(flags)
	if err != nil {
		return errors.New("the configuration cannot be checked") // the agent reports the details
	}
	if dir := paths.DataDir; dir != "" && !isBelow(dir, data) && owner(dir) != u.uid && (owner(dir) >= 0 || !u.canWrite(dir)) {
		return fmt.Errorf("that user does not own %s; name the data directory in CONSUL_DATA_DIR", dir)
	}
	read := slices.Concat(flags.Paths, paths.Read, existingFiles(slices.Concat(paths.Mentioned, implicit)))
	for _, dir := range paths.Read {
		inside, _ := filepath.Glob(filepath.Join(dir, "*")) // a file has no entries
		read = append(read, inside...)
	}
	for _, path := range read {
		if !isBelow(path, data) && !u.canRead(path) {
			return fmt.Errorf("that user cannot read %s", path)
		}
	}
	for _, path := range paths.Created {
		if !isBelow(path, data) && !isBelow(path, cmp.Or(paths.DataDir, data)) && !u.canWrite(path) {
			return fmt.Errorf("that user cannot write %s", path)
		}
	}
	return nil
}

// implicitFiles lists the paths that Docker checks and cloud auto-join can use without a setting.
func implicitFiles() []string {
	home, _ := os.UserHomeDir() // without one, the paths do not exist
	paths := []string{"/var/run/docker.sock", "/var/run/secrets/kubernetes.io/serviceaccount/token", home + "/.aws/credentials", home + "/.kube/config"}
	for _, variable := range os.Environ() {
		_, value, _ := strings.Cut(variable, "=")
		paths = append(paths, strings.TrimPrefix(value, "unix://"))
	}
	return paths
}

func existingFiles(words []string) []string {
	return slices.DeleteFunc(words, func(word string) bool {
		info, err := os.Stat(word)
		return err != nil || info.IsDir()
	})
}

func isBelow(path, dir string) bool {
	path, _ = filepath.Abs(path) // after an error, Rel fails
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}

// canRead reports whether the user can list a directory, connect to a socket, or read a file and also run it if its owner can. A missing
// file is left to the agent.
func (u user) canRead(path string) bool {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return true
	case info.Mode().Type() == fs.ModeSocket:
		return u.can(path, unix.W_OK)
	case info.Mode()&0o100 != 0:
		return u.can(path, unix.R_OK|unix.X_OK)
	}
	return u.can(path, unix.R_OK)
}

// canWrite reports whether the user can create or overwrite a file.
func (u user) canWrite(path string) bool {
	return u.can(filepath.Dir(path), unix.W_OK|unix.X_OK) && (owner(path) < 0 || u.can(path, unix.W_OK))
}

// can reports whether the mode bits of a path and of its parent directories give the user an access, such as unix.R_OK.
func (u user) can(path string, access uint32) bool {
	path, _ = filepath.Abs(path) // after an error, EvalSymlinks fails
	target, err := filepath.EvalSymlinks(path)
	var stat syscall.Stat_t
	if err != nil || syscall.Stat(target, &stat) != nil {
		return false
	}
	switch {
	case int(stat.Uid) == u.uid:
		stat.Mode >>= 6
	case int(stat.Gid) == u.gid:
		stat.Mode >>= 3
	}
	searchable := func(p string) bool { return p == "/" || u.can(filepath.Dir(p), unix.X_OK) }
	return stat.Mode&access == access && searchable(path) && (target == path || searchable(target))
}
