package platforms

import (
	"os/exec"
	"syscall"

	"golang.org/x/sys/windows"
)

func allowInterrupt(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.CREATE_NEW_PROCESS_GROUP}
}

// interrupt sends Ctrl-Break, which Go treats as Ctrl-C. Ctrl-C itself would reach every process on the console.
func interrupt(pid int) error {
	return windows.GenerateConsoleCtrlEvent(windows.CTRL_BREAK_EVENT, uint32(pid))
}
