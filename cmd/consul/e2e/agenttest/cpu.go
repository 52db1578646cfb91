package agenttest

import (
	"fmt"
	"os"
	"strings"
	"time"
)

// CPUTime returns the CPU time that a process has used, or 0 if the system does not provide it.
func CPUTime(pid int) time.Duration {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0
	}
	var user, system int64 // in ticks; Linux has 100 a second
	_, fields, _ := strings.Cut(string(stat), ") ")
	fmt.Sscanf(fields, "%s %d %d %d %d %d %d %d %d %d %d %d %d", // see proc(5)
		new(string), new(int), new(int), new(int), new(int), new(int), new(int), new(int), new(int), new(int), new(int), &user, &system) //nolint:errcheck // on an error, the result is 0
	return time.Duration(user+system) * 10 * time.Millisecond
}

// CPUTime returns the CPU time of the agent's latest process, which may have exited.
func (a *Agent) CPUTime() time.Duration {
	if a.Ended() {
		return a.cmd.ProcessState.UserTime() + a.cmd.ProcessState.SystemTime()
	}
	return CPUTime(a.Pid())
}
