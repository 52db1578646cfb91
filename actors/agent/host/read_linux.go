package host

import (
	"errors"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// read returns the present values. With an error, it returns those that could be read.
func read(dir string) (sample, error) {
	var s sample
	fs, err := procfs.NewDefaultFS()
	if err != nil {
		return s, err
	}
	errs := []error{s.readMemory(fs), s.readCPUs(fs), s.readUptime()}
	if dir != "" {
		s.disk, err = readDisk(dir)
		errs = append(errs, err)
	}
	return s, errors.Join(errs...)
}

func (s *sample) readMemory(fs procfs.FS) error {
	m, err := fs.Meminfo()
	if err != nil {
		return err
	}
	bytes := func(n *uint64) float64 {
		if n == nil {
			return 0
		}
		return float64(*n)
	}
	s.memory = &memory{total: bytes(m.MemTotalBytes), available: bytes(m.MemAvailableBytes), free: bytes(m.MemFreeBytes)}
	s.memory.used = max(0, s.memory.total-s.memory.free-bytes(m.BuffersBytes)-bytes(m.CachedBytes))
	return nil
}

func (s *sample) readCPUs(fs procfs.FS) error {
	stat, err := fs.Stat()
	if err != nil {
		return err
	}
	s.cpus = make(map[int64]times, len(stat.CPU))
	for n, c := range stat.CPU { // the time of guests is part of User and Nice
		s.cpus[n] = times{user: c.User, system: c.System, idle: c.Idle, iowait: c.Iowait, other: c.Nice + c.IRQ + c.SoftIRQ + c.Steal}
	}
	return nil
}

func (s *sample) readUptime() error {
	var info unix.Sysinfo_t
	err := unix.Sysinfo(&info)
	s.uptime = float64(info.Uptime)
	return err
}

func readDisk(dir string) (*disk, error) {
	var stat unix.Statfs_t
	if err := unix.Statfs(dir, &stat); err != nil {
		return nil, err
	}
	block := float64(stat.Bsize)
	return &disk{
		path: dir, size: float64(stat.Blocks) * block, used: float64(stat.Blocks-stat.Bfree) * block, available: float64(stat.Bavail) * block,
		inodes: float64(stat.Files), inodesUsed: float64(stat.Files - stat.Ffree), readOnly: stat.Flags&unix.ST_RDONLY != 0,
	}, nil
}
