package container

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// Enter does what the entry point of Consul's image does before the command: it starts another program that args
// name, or makes the agent another user than root. It returns if nothing has to be done, or with an error.
func Enter(args []string, isCommand func(string) bool) error {
	if os.Getenv("CONSUL_CONTAINER") == "" {
		return nil
	}
	if isOtherProgram(args, isCommand) {
		if program, err := exec.LookPath(args[0]); err == nil {
			return syscall.Exec(program, args, os.Environ())
		}
		return nil // it is reported as an unknown command
	}
	if os.Getuid() != 0 {
		return nil
	}
	return becomeContainerUser(args)
}

// becomeContainerUser starts the program anew as the user that the agent runs as in a container, and gives that user the
// data folder.
func becomeContainerUser(args []string) error {
	data := cmp.Or(os.Getenv("CONSUL_DATA_DIR"), containerDataDir)
	u, err := containerUser(args, os.LookupEnv, owner(data))
	if err != nil || u.uid == 0 {
		return err
	}
	uid, gid := u.uid, u.gid
	if !u.required {
		if reason := u.prepare(args[1:], data); reason != nil {
			fmt.Fprintf(os.Stderr, "==> Running as root instead of user %d: %v\n", uid, reason)
			return nil
		}
	}
	program, err := exec.LookPath(os.Args[0])
	if err != nil {
		return err
	}
	if err := giveTo(uid, gid, data); err != nil {
		return fmt.Errorf("cannot change the data directory's owner to user %d (CONSUL_UID): %w; the container needs the capability CHOWN, or set its user instead, as with `docker run --user`", uid, err)
	}
	if config := cmp.Or(os.Getenv("CONSUL_CONFIG_DIR"), containerConfigDir); owner(config) >= 0 && !u.canRead(config) {
		_ = os.Chown(config, uid, gid) // it may be read-only, and readable all the same
	}
	return execAs(uid, gid, program)
}

// owner returns the owner of a file, or -1.
func owner(path string) int {
	info, err := os.Stat(path)
	if err != nil {
		return -1
	}
	return int(info.Sys().(*syscall.Stat_t).Uid)
}

// giveTo makes a user the owner of a folder and of all that is in it. A folder that does not exist is left to the agent.
func giveTo(uid, gid int, folder string) error {
	err := filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err != nil || int(info.Sys().(*syscall.Stat_t).Uid) == uid {
			return err
		}
		return os.Lchown(path, uid, gid)
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// execAs replaces this process by the program, as another user. The new process may still listen on ports below 1024. The
// kernel takes the rights of the thread that calls it, so this goroutine stays on one.
func execAs(uid, gid int, program string) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	_ = unix.Prctl(unix.PR_SET_KEEPCAPS, 1, 0, 0, 0)
	for _, step := range []func() error{
		func() error { return syscall.Setgroups([]int{gid}) },
		func() error { return syscall.Setgid(gid) },
		func() error { return syscall.Setuid(uid) },
	} {
		if err := step(); err != nil {
			return fmt.Errorf("cannot run as user %d (CONSUL_UID): %w; the container needs the capabilities SETUID and SETGID, or set its user instead, as with `docker run --user`", uid, err)
		}
	}
	keepOnly(unix.CAP_NET_BIND_SERVICE)
	return syscall.Exec(program, os.Args, os.Environ())
}

// keepOnly drops all capabilities of this thread but one, which a program that it executes inherits. Where the kernel
// refuses that, the program has none.
func keepOnly(capability int) {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var sets [2]unix.CapUserData
	if unix.Capget(&header, &sets[0]) != nil {
		return
	}
	kept := sets[0].Permitted & (1 << capability)
	sets = [2]unix.CapUserData{{Effective: kept, Permitted: kept, Inheritable: kept}}
	if unix.Capset(&header, &sets[0]) == nil && kept != 0 {
		_ = unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_RAISE, uintptr(capability), 0, 0)
	}
}
