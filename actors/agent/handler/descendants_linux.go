package handler

import (
	"os"

	"github.com/prometheus/procfs"
)

// descendants returns the children of a process, their children and so on. It finds none without this PID namespace's /proc.
func descendants(pid int) []int {
	self, err := procfs.Self()
	if err != nil || self.PID != os.Getpid() {
		return nil
	}
	all, _ := procfs.AllProcs() // Self has just read the same directory
	children := map[int][]int{}
	for _, p := range all {
		if stat, err := p.Stat(); err == nil { // otherwise it has exited
			children[stat.PPID] = append(children[stat.PPID], p.PID)
		}
	}
	found := []int{pid}
	for i := 0; i < len(found); i++ {
		found = append(found, children[found[i]]...)
		delete(children, found[i]) // a reused PID must not cause a cycle
	}
	return found[1:]
}
