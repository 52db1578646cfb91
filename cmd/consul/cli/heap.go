package cli

import (
	"os"
	"runtime"
	"runtime/debug"
	"slices"
)

// listing contains the commands and groups that read long lists, and exit soon.
var listing = []string{"acl", "catalog", "config", "diff", "export", "health", "intention", "kv", "status"}

// DelayGC delays a listing command's next garbage collection until the heap has about 64 MiB. Such a command keeps most of its memory
// until it exits, so earlier collections take a third of its CPU time and free little. GOGC overrides this.
func DelayGC(args []string) {
	if len(args) > 0 && slices.Contains(listing, args[0]) && os.Getenv("GOGC") == "" {
		usual := debug.SetGCPercent(1600) // of Go's minimum heap, which is 4 MiB
		runtime.AddCleanup(new([16]byte), func(percent int) { debug.SetGCPercent(percent) }, usual)
	}
}
