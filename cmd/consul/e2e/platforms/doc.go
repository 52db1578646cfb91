// Package platforms tests what depends on the operating system or the processor: sockets, files, processes, signals and the size of int.
//
// It runs on Linux, macOS and Windows, and needs only 127.0.0.1. On Windows, pass an absolute path in -binary. `make emulated` runs it
// for other platforms under QEMU and Wine.
package platforms
