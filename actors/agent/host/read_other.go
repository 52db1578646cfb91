//go:build !linux

package host

import (
	"errors"
	"math"
	"runtime"

	"github.com/actor-consul/consul/actors/lib/util/platform"
)

// read returns an error, because it is only implemented for Linux.
func read(string) (sample, error) {
	return sample{}, errors.New("host statistics are not available on " + runtime.GOOS)
}

// readDisk returns only the free space, so only the absolute thresholds apply.
func readDisk(dir string) (*disk, error) {
	free, err := platform.FreeSpace(dir)
	return &disk{path: dir, size: math.Inf(1), available: float64(free)}, err
}
