package actortest

import "runtime"

// Allocated returns the number of bytes allocated while do runs, including those that
// were freed again. It counts the whole process, so nothing else may run at the same
// time.
func Allocated(do func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	do()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}
