package histories

import (
	"fmt"
	"os"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

const (
	pollInterval = 400 * time.Millisecond

	// A second counts as overloaded if more threads than this were runnable for each CPU, on average. The test forwards all packets,
	// so the agents then see a slow network, which the story does not have.
	maxRunnable = 6

	// maxExtension limits how much longer a wait takes on an overloaded machine.
	maxExtension = 5
)

var overloadedSeconds atomic.Int64

// overloaded returns for how long the machine has been overloaded so far.
func overloaded() time.Duration { return time.Duration(overloadedSeconds.Load()) * time.Second }

// watchOverload runs until the process exits.
func watchOverload() {
	began, samples, sum := time.Now(), 0, 0
	for range time.NewTicker(100 * time.Millisecond).C {
		samples, sum = samples+1, sum+runnableThreads()
		period := time.Since(began)
		if period < time.Second {
			continue
		}
		if sum/samples > maxRunnable*runtime.NumCPU() || period > 2*time.Second {
			overloadedSeconds.Add(int64(period / time.Second))
		}
		began, samples, sum = time.Now(), 0, 0
	}
}

// runnableThreads returns 0 if the kernel does not report the number.
func runnableThreads() (threads int) {
	text, _ := os.ReadFile("/proc/loadavg")
	var load float64
	_, _ = fmt.Sscanf(string(text), "%f %f %f %d/", &load, &load, &load, &threads)
	return threads
}

// poll calls done until it returns true, and returns false after the timeout. Overloaded seconds do not count.
func poll(interval, timeout time.Duration, done func() bool) (succeeded bool) {
	began, before := time.Now(), overloaded()
	realtime.Poll(interval, maxExtension*timeout, func() bool {
		succeeded = done()
		return succeeded || time.Since(began)-(overloaded()-before) > timeout
	})
	return succeeded
}

// eventually calls try until it succeeds, and returns its last error after the timeout.
func eventually(timeout time.Duration, try func() error) (err error) {
	poll(pollInterval, timeout, func() bool { err = try(); return err == nil })
	return err
}

// awaitCapacity waits for a period without overload, unless few histories are running. It also spreads out their starts.
func awaitCapacity(few func() bool) {
	for !few() {
		before := overloaded()
		realtime.Sleep(1500 * time.Millisecond) // the period in which the machine must keep up
		if overloaded() == before {
			return
		}
	}
}
