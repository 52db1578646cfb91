//go:build !windows

package platforms

import (
	"os/exec"
	"syscall"
)

func allowInterrupt(*exec.Cmd) {}

func interrupt(pid int) error { return syscall.Kill(pid, syscall.SIGINT) }
