package listener

import "runtime"

// Stack8KiB makes GrowStack reach 8 KiB.
type Stack8KiB [5 << 10]byte

// Stack16KiB makes GrowStack reach 16 KiB.
type Stack16KiB [9 << 10]byte

// GrowStack grows a new goroutine's stack while it is nearly empty. Otherwise the runtime copies it twice, deep within the request,
// which takes a sixth of the time of a small one.
//
//go:noinline
func GrowStack[Size Stack8KiB | Stack16KiB]() {
	var space Size
	runtime.KeepAlive(&space)
}
